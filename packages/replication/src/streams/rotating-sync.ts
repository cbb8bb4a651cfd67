/**
 * Rotating sync for large clusters. No member has streams to all others, but tombstones can be forgotten only once
 * every member has reported what it holds. So each member syncs with those it keeps no stream to, one at a time: it
 * opens a stream, both compare, and the stream is closed when the next turn is due. Members start at different places
 * in the order of node ids, which spreads the load.
 *
 * Each turn costs both ends a TLS handshake, so members hurry only while tombstones pile up.
 */
import { must, type NodeId, type Now } from "@patina/base";
import type { Member } from "@patina/membership";
import type { AgentConfig } from "../config.js";
import type { PeerStreams } from "./peer-streams.js";
import type { Effect } from "../protocol.js";

/** Without a hurry, a member reaches all others so many times in the life of a tombstone. Two such circles make a version stable. */
const CIRCLES_PER_TOMBSTONE = 4;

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

  /** Moves on to the next target if it is time. `keepsStreamTo` excludes members with a permanent stream. */
  next(
    up: ReadonlyMap<NodeId, Member>,
    keepsStreamTo: (node: NodeId) => boolean,
    { monotonicMs }: Now,
    slowdown = 1,
  ): Effect[] {
    const { rotatingSyncEveryMs, tombstoneTtlMs } = this.#config;
    const sinceMs = (monotonicMs - this.#begunMs) / slowdown;
    if (sinceMs < rotatingSyncEveryMs) return [];
    if (sinceMs < tombstoneTtlMs / CIRCLES_PER_TOMBSTONE / up.size && !this.#isHurried()) return [];
    const ended = this.end(keepsStreamTo);
    const reachable = new Set(this.#streams.reachable());
    let [first, next]: (NodeId | undefined)[] = [];
    for (const node of up.keys()) {
      if (keepsStreamTo(node) || reachable.has(node)) continue;
      if (first === undefined || node < first) first = node;
      if (node > this.#last && (next === undefined || node < next)) next = node;
    }
    const target = next ?? first;
    if (target === undefined) return ended;
    [this.#last, this.#begunMs, this.#isUnderWay] = [target, monotonicMs, true];
    return [...ended, ...this.#streams.connect(target, must(up.get(target), "a sync target").address)];
  }

  /** Closes the stream to the current target. */
  end(keepsStreamTo: (node: NodeId) => boolean): Effect[] {
    if (!this.#isUnderWay) return [];
    this.#isUnderWay = false;
    return keepsStreamTo(this.#last) ? [] : this.#streams.release(this.#last);
  }
}
