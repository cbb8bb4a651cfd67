/**
 * Keeps track of the members whose replication lag `FreshnessMonitor` measures, and chooses whom each round asks.
 *
 * A member is asked for the number of its latest transaction. Once that transaction has arrived here, the response is a
 * proof that this replica is current with the member. The member's `Watermark` records its latest proof.
 */
import type { NodeId } from "@patina/base";
import type { AgentConfig } from "../config.js";
import type { PeerSelection } from "../peer-selection.js";
import type { DatabasePort } from "../ports.js";
import type { Delivery } from "../streams/delivery.js";
import type { PeerStreams } from "../streams/peer-streams.js";
import { describeDepartedMembers } from "./departed-members.js";
import { ReturnedMembers } from "./returned-members.js";
import type { Freshness } from "./verdict.js";
import { Watermark } from "./watermark.js";

/** The agent that takes the measurements: its node id and its components. */
export interface MeasuringAgent {
  readonly node: NodeId;
  readonly database: DatabasePort;
  readonly config: AgentConfig;
  readonly streams: PeerStreams;
  readonly delivery: Delivery;
  readonly peers: PeerSelection;
}

export class MeasuredMembers {
  readonly watermarks = new Map<NodeId, Watermark>();
  /** The members that the database still records as dead or stopped, but that have been seen running since. */
  readonly returned = new ReturnedMembers();
  /** The members, apart from this agent, that count towards a majority of the cluster, as of the last round. */
  counted: readonly NodeId[] = [];
  /** The counted members that are up, and to which this agent keeps a stream. */
  askable: ReadonlySet<NodeId> = new Set();
  /** For a member that has given no proof yet, the replica is assumed to be current up to this time. */
  assumedCurrentAtMs = 0;
  readonly #agent: MeasuringAgent;
  readonly #outOfTurn = new Set<NodeId>();
  /** The position in `askable` at which the next round's requests begin. */
  #rotationIndex = 0;

  constructor(agent: MeasuringAgent) {
    this.#agent = agent;
  }

  /** Recomputes the members at the start of a round. */
  update(freshness: Freshness, nowMs: number): void {
    const { node: self, database, peers, delivery } = this.#agent;
    this.returned.update(describeDepartedMembers(this.#agent, this.watermarks, freshness), nowMs);
    const hasLeft = (node: NodeId): boolean => peers.member(node)?.state === "left";
    const recordedAsPresent = database.members.voters();
    const allMembers = new Set([...recordedAsPresent, ...this.returned.nodes, ...peers.up().keys()]);
    this.counted = [...allMembers].filter((node) => node !== self && !hasLeft(node));
    this.askable = new Set(this.counted.filter((node) => delivery.keepsStreamTo(node) && peers.up().has(node)));
    for (const node of this.watermarks.keys()) {
      // A member that is down keeps its watermark, because it may still be writing behind a network partition.
      const isDown = allMembers.has(node) && !peers.up().has(node) && !hasLeft(node);
      if (!this.askable.has(node) && !isDown) this.watermarks.delete(node);
    }
  }

  ensureWatermark(node: NodeId): Watermark {
    const watermark = this.watermarks.get(node) ?? new Watermark(this.assumedCurrentAtMs);
    this.watermarks.set(node, watermark);
    return watermark;
  }

  withOutstandingProof(): NodeId[] {
    return this.counted.filter((node) => this.watermarks.get(node)?.outstandingSinceMs !== undefined);
  }

  /** Has a member asked out of turn, for example because a peer asked about it or reported it late. */
  askNextRound(node: NodeId): void {
    this.#outOfTurn.add(node);
  }

  /** Returns this round's members: those in `scope`, and those that owe a proof, are queued, or are down. */
  takeMembersToAsk(owingProof: readonly NodeId[], scope: "all" | "next-in-rotation"): Set<NodeId> {
    const inScope = scope === "all" ? this.askable : this.#nextInRotation();
    const membersToAsk = new Set([...owingProof, ...inScope]);
    for (const node of this.counted) {
      const isQueued = this.askable.has(node) && this.#outOfTurn.has(node);
      // A member that is down cannot receive a request, but still becomes late like any other.
      if (isQueued || !this.#agent.peers.up().has(node)) membersToAsk.add(node);
    }
    this.#outOfTurn.clear();
    return membersToAsk;
  }

  /** With 20 members and `marksPerRound` of 8, the rounds ask members 1-8, then 9-16, then 17-20 and 1-4. */
  #nextInRotation(): NodeId[] {
    const members = [...this.askable];
    const { marksPerRound } = this.#agent.config;
    if (members.length <= marksPerRound) return members;
    const start = this.#rotationIndex % members.length;
    this.#rotationIndex = start + marksPerRound;
    // Doubling the list lets the slice wrap around its end.
    return [...members, ...members].slice(start, start + marksPerRound);
  }
}
