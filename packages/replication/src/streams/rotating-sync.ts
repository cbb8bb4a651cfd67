/**
 * Lets a member of a large cluster compare its data with every other member from time to time. No member has streams to
 * all others there, but tombstones can be purged only once every member has reported what it holds. Each member
 * therefore opens a temporary stream to one further member at a time, and closes it when the next turn is due. Members
 * go through the node ids starting from their own, which spreads the load.
 *
 * Each turn costs both ends a TLS handshake, so turns are frequent only while tombstones are piling up (`isHurried`).
 */
import { must, type NodeId, type Now } from "@patina/base";
import type { Member } from "@patina/membership";
import type { AgentConfig } from "../config.ts";
import type { PeerStreams } from "./peer-streams.ts";
import type { Effect } from "../protocol.ts";

/**
 * At the normal pace, a member visits all others this many times per `tombstoneTtlMs`. Purging needs two such cycles.
 */
const CYCLES_PER_TOMBSTONE_TTL = 4;

export class RotatingSync {
  readonly #streams: PeerStreams;
  readonly #config: AgentConfig;
  readonly #isHurried: () => boolean;
  /** The current or last target; this member itself at first. */
  #last: NodeId;
  #begunMs = -Infinity;
  #isUnderWay = false;

  constructor(self: NodeId, streams: PeerStreams, config: AgentConfig, isHurried: () => boolean) {
    this.#isHurried = isHurried;
    this.#streams = streams;
    this.#config = config;
    this.#last = self;
  }

  /**
   * Moves on to the next target if it is time. `keepsStreamTo` excludes members with a permanent stream. `slowdown`
   * multiplies the time between turns while the host is overloaded.
   */
  rotateIfDue(
    up: ReadonlyMap<NodeId, Member>,
    keepsStreamTo: (node: NodeId) => boolean,
    { monotonicMs }: Now,
    slowdown = 1,
  ): Effect[] {
    const { rotatingSyncEveryMs, tombstoneTtlMs } = this.#config;
    const elapsedMs = (monotonicMs - this.#begunMs) / slowdown;
    if (elapsedMs < rotatingSyncEveryMs) return [];
    const normalTurnMs = tombstoneTtlMs / CYCLES_PER_TOMBSTONE_TTL / up.size;
    if (elapsedMs < normalTurnMs && !this.#isHurried()) return [];
    const closingEffects = this.end(keepsStreamTo);
    const reachable = new Set(this.#streams.reachable());
    // Choose the next higher node id without a stream, and wrap around to the lowest.
    let lowest: NodeId | undefined;
    let nextHigher: NodeId | undefined;
    for (const node of up.keys()) {
      if (keepsStreamTo(node) || reachable.has(node)) continue;
      if (lowest === undefined || node < lowest) lowest = node;
      if (node > this.#last && (nextHigher === undefined || node < nextHigher)) nextHigher = node;
    }
    const target = nextHigher ?? lowest;
    if (target === undefined) return closingEffects;
    this.#last = target;
    this.#begunMs = monotonicMs;
    this.#isUnderWay = true;
    return [...closingEffects, ...this.#streams.connect(target, must(up.get(target), "a sync target").address)];
  }

  /** Closes the stream to the current target. */
  end(keepsStreamTo: (node: NodeId) => boolean): Effect[] {
    if (!this.#isUnderWay) return [];
    this.#isUnderWay = false;
    return keepsStreamTo(this.#last) ? [] : this.#streams.disconnectOutgoing(this.#last);
  }
}
