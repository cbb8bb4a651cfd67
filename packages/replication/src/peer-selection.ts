/**
 * Keeps the replication agent's copy of the member list, which the failure detector updates through events. The list
 * answers three questions:
 *
 * - With whom should this agent compare its data? (`peersToSyncWith`)
 * - After a restart, who could reveal that this node's disk was rolled back to an old copy? (`confirmingMembers`)
 * - Who has gone quiet, and may have to be removed from the cluster? (`isSuspectOrDisconnected`, `lastHeardOfLive`)
 *
 * A stream is a connection to a member, and a frame is a message on a stream. In a large cluster (`isLargeCluster`), an
 * agent keeps streams to only some members.
 */
import { isUpFor, type NodeId, type Now } from "@patina/base";
import type { Member } from "@patina/membership";
import type { AgentConfig } from "./config.ts";
import type { DatabasePort } from "./ports.ts";
import type { Effect } from "./protocol.ts";
import type { Delivery } from "./streams/delivery.ts";
import type { PeerStreams } from "./streams/peer-streams.ts";

export class PeerSelection {
  readonly #node: NodeId;
  readonly #config: AgentConfig;
  readonly #streams: PeerStreams;
  readonly #delivery: Delivery;
  readonly #members = new Map<NodeId, Member>();
  /**
   * The members that the failure detector has forgotten. They may still be running behind a long network partition, so
   * they are saved, and contacted after the next restart.
   */
  readonly #former = new Map<NodeId, Member>();
  /** Caches for `members` and `up`, which are read far more often than they change. */
  #sorted: readonly Member[] | undefined;
  #up: ReadonlyMap<NodeId, Member> | undefined;
  /** Members that are alive, but lagging or flapping. */
  readonly #unfit = new Set<NodeId>();
  readonly #database: Pick<DatabasePort, "isComplete">;
  /** For each member, when `reportSignOfLife` last reported one of its frames to the failure detector. */
  readonly #heardMs = new Map<NodeId, number>();
  /** Members that have sent no frame since their last stream closed. */
  readonly #disconnected = new Set<NodeId>();

  constructor(node: NodeId, database: DatabasePort, streams: PeerStreams, delivery: Delivery, config: AgentConfig) {
    this.#node = node;
    this.#database = database;
    this.#streams = streams;
    this.#delivery = delivery;
    this.#config = config;
  }

  // The member list.

  onMember(member: Member): void {
    this.#members.set(member.nodeId, member);
    this.#sorted = this.#up = undefined;
    this.#former.delete(member.nodeId);
  }

  /** Adds a member to `#former`, unless it left cleanly. Drops the oldest entry if there are too many. */
  noteFormer(member: Member): void {
    // Save the member as `suspect`, because a restarted failure detector contacts suspects. A member saved as `dead`
    // would merely reappear in the member list.
    if (member.state !== "left") this.#former.set(member.nodeId, { ...member, state: "suspect" });
    const [oldest] = this.#former.keys();
    if (this.#former.size > this.#config.membership.forgottenMax && oldest !== undefined) this.#former.delete(oldest);
  }

  former(): Member[] {
    return [...this.#former.values()];
  }

  /** Handles the failure detector's removal of a node from its member list. */
  onForgotten(node: NodeId): void {
    const member = this.#members.get(node);
    if (member !== undefined) this.noteFormer(member);
    this.#members.delete(node);
    this.#sorted = this.#up = undefined;
    this.#unfit.delete(node);
    this.#disconnected.delete(node);
  }

  onFitness(node: NodeId, isFit: boolean): void {
    if (isFit) this.#unfit.delete(node);
    else this.#unfit.add(node);
  }

  get count(): number {
    return this.#members.size;
  }

  member(node: NodeId): Member | undefined {
    return this.#members.get(node);
  }

  isFit(node: NodeId): boolean {
    return !this.#unfit.has(node);
  }

  /** All other members, including dead ones, sorted by node id. */
  members(): readonly Member[] {
    return (this.#sorted ??= [...this.#members.values()].sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1)));
  }

  get isAnyUp(): boolean {
    return this.up().size > 0;
  }

  /** The members that are up, which means that their state is either `alive` or `suspect`. */
  up(): ReadonlyMap<NodeId, Member> {
    return (this.#up ??= new Map([...this.#members].filter(([, member]) => isUp(member))));
  }

  // Choosing peers.

  /**
   * Returns the members that may hold writes which this node's disk has lost: in a small cluster, all that are up or
   * recorded in the database (`enlisted`). In a large cluster, those that this agent keeps a stream to are enough.
   */
  confirmingMembers(enlisted: readonly NodeId[]): NodeId[] {
    if (this.#delivery.isLargeCluster)
      return [...this.up().keys()].filter((node) => this.#delivery.keepsStreamTo(node));
    return [...new Set([...enlisted, ...this.up().keys()])].filter((node) => node !== this.#node);
  }

  /** Returns the connected peers to compare data with. Unfit peers are normally used only if no peer is fit. */
  peersToSyncWith(): readonly NodeId[] {
    const reachable = this.#streams.reachable();
    // A replica that is known to lack rows uses the unfit peers too, because any member may have the missing rows.
    if (!this.#database.isComplete) return reachable;
    const fit = reachable.filter((node) => this.isFit(node));
    return fit.length > 0 ? fit : reachable;
  }

  // Members that have gone quiet.

  /** The last stream to this member has closed. */
  onUnreachable(node: NodeId): void {
    this.#heardMs.delete(node);
    this.#disconnected.add(node);
  }

  /** A member counts as disconnected only if it is alive, and this agent is meant to keep a stream to it. */
  isSuspectOrDisconnected(node: NodeId): boolean {
    const state = this.#members.get(node)?.state;
    if (state === "suspect") return true;
    const isAlive = isUpFor("work", state); // True only for the state `alive`.
    return isAlive && this.#disconnected.has(node) && this.#delivery.keepsStreamTo(node);
  }

  /**
   * Returns when each member that is up last sent a frame. If this agent keeps no stream to a member, it expects no
   * frames, and the member counts as heard just now.
   */
  lastHeardOfLive({ monotonicMs }: Now): Map<NodeId, number> {
    const up = [...this.up().keys()];
    return new Map(
      up.map((node) => [node, this.#delivery.keepsStreamTo(node) ? this.#lastHeardMs(node) : monotonicMs]),
    );
  }

  #lastHeardMs(node: NodeId): number {
    return this.#heardMs.get(node) ?? -Infinity;
  }

  /** Tells the failure detector that a frame has arrived from the node, at most once per `heardEveryMs`. */
  reportSignOfLife(node: NodeId, now: Now): Effect[] {
    if (now.monotonicMs - this.#lastHeardMs(node) < this.#config.heardEveryMs) return [];
    this.#heardMs.set(node, now.monotonicMs);
    this.#disconnected.delete(node);
    return [{ kind: "heard", node }];
  }
}

/** Whether the member may still be running: it is either alive or suspected. */
export function isUp({ state }: Member): boolean {
  return isUpFor("presence", state);
}

/** Whether a member has neither restarted nor changed its address since `before`. */
export function isSameProcess(before: Member | undefined, { boot, address }: Member): boolean {
  return before?.boot === boot && before.address === address;
}
