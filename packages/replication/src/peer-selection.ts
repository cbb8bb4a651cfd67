/** What the agent knows about the other members, and which of them it turns to: to sync, to confirm its disk, to evict. */
import type { NodeId, Now } from "@patina/base";
import type { Member } from "@patina/membership";
import type { AgentConfig } from "./config.js";
import type { StorePort } from "./ports.js";
import type { Effect } from "./protocol.js";
import type { Delivery } from "./streams/delivery.js";
import type { PeerStreams } from "./streams/peer-streams.js";

export class PeerSelection {
  readonly #node: NodeId;
  readonly #config: AgentConfig;
  readonly #streams: PeerStreams;
  readonly #delivery: Delivery;
  readonly #members = new Map<NodeId, Member>();
  /** Members that membership does not know, although they may run behind a long cut. The next start calls them. */
  readonly #former = new Map<NodeId, Member>();
  /** Rounds read these lists far more often than members change. */
  #sorted: readonly Member[] | undefined;
  #up: ReadonlyMap<NodeId, Member> | undefined;
  readonly #unfit = new Set<NodeId>();
  readonly #store: Pick<StorePort, "isComplete">;
  /** When membership was last told that a member is alive because one of its frames arrived. */
  readonly #heardMs = new Map<NodeId, number>();
  /** Members that have sent no frame since their last stream closed. */
  readonly #lost = new Set<NodeId>();

  constructor(node: NodeId, store: StorePort, streams: PeerStreams, delivery: Delivery, config: AgentConfig) {
    this.#node = node;
    this.#store = store;
    this.#streams = streams;
    this.#delivery = delivery;
    this.#config = config;
  }

  onMember(member: Member): void {
    this.#members.set(member.nodeId, member);
    this.#sorted = this.#up = undefined;
    this.#former.delete(member.nodeId);
  }

  noteFormer(member: Member): void {
    // Membership takes a remembered dead member for a new tombstone, and only calls the address of any other.
    if (member.state !== "left") this.#former.set(member.nodeId, { ...member, state: "suspect" });
    const [oldest] = this.#former.keys();
    if (this.#former.size > this.#config.membership.forgottenMax && oldest !== undefined) this.#former.delete(oldest);
  }

  former(): Member[] {
    return [...this.#former.values()];
  }

  onForgotten(node: NodeId): void {
    const member = this.#members.get(node);
    if (member !== undefined) this.noteFormer(member);
    this.#members.delete(node);
    this.#sorted = this.#up = undefined;
    this.#unfit.delete(node);
    this.#lost.delete(node);
  }

  onFitness(node: NodeId, isFit: boolean): void {
    if (isFit) this.#unfit.delete(node);
    else this.#unfit.add(node);
  }

  /** The last stream to this member has closed. */
  onUnreachable(node: NodeId): void {
    this.#heardMs.delete(node);
    this.#lost.add(node);
  }

  /** See `MembersSeen.isMissed`. */
  isMissed(node: NodeId): boolean {
    const state = this.#members.get(node)?.state;
    return state === "suspect" || (state === "alive" && this.#lost.has(node) && this.#delivery.keepsStreamTo(node));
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

  /** Dead ones included, by node id. */
  members(): readonly Member[] {
    return (this.#sorted ??= [...this.#members.values()].sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1)));
  }

  get isAnyUp(): boolean {
    return this.up().size > 0;
  }

  up(): ReadonlyMap<NodeId, Member> {
    return (this.#up ??= new Map([...this.#members].filter(([, member]) => isUp(member))));
  }

  /**
   * Members that may hold versions of this node which its own disk has lost: all enlisted or live ones. In a large
   * cluster, those that this member keeps a stream to are enough.
   */
  confirmingMembers(enlisted: readonly NodeId[]): NodeId[] {
    if (this.#delivery.isRelayed) return [...this.up().keys()].filter((node) => this.#delivery.keepsStreamTo(node));
    return [...new Set([...enlisted, ...this.up().keys()])].filter((node) => node !== this.#node);
  }

  /** Peers for anti-entropy: fit ones if there are any. A repair of lost data needs the rows of all members, fit or not. */
  syncPeers(): readonly NodeId[] {
    const reachable = this.#streams.reachable();
    const fit = this.#store.isComplete ? reachable.filter((node) => !this.#unfit.has(node)) : [];
    return fit.length > 0 ? fit : reachable;
  }

  /**
   * When each live member was last heard of. Without a stream to a member, we rely on membership's word that it is up.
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

  /** A frame proves that its sender is alive, like an ack. Membership is told so at most once per `heardEveryMs`. */
  heard(node: NodeId, now: Now): Effect[] {
    if (now.monotonicMs - this.#lastHeardMs(node) < this.#config.heardEveryMs) return [];
    this.#heardMs.set(node, now.monotonicMs);
    this.#lost.delete(node);
    return [{ kind: "heard", node }];
  }
}

export function isUp({ state }: Member): boolean {
  return state === "alive" || state === "suspect";
}
