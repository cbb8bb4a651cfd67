/**
 * Tracks whether this process has been superseded by a later process with the same node id, such as one that runs from
 * a copy of its disk. Members that know the later process reject this one's streams, and say why. A superseded process
 * accepts no writes, and is not ready.
 *
 *   valid ──report: a later process is running──► contested ──same report after `supersededAfterMs`──► superseded
 *   any state ──report: the later process is gone──► this process is restarted with a higher boot number
 *
 * A boot number is based on a process's start time, and the process with the higher number counts as the later one.
 *
 * The delay is needed because a dead process's streams look open for some seconds, and this process may be its
 * replacement, started from an old copy of its disk. A superseded process takes over only when the other is gone. If it
 * restarted earlier to win the id back, the two would displace each other for ever.
 */
import type { Now } from "@patina/base";
import type { ProcessStart } from "@patina/gossip";
import type { AgentConfig } from "../config.ts";
import { isLater } from "./duplicate-peer.ts";
import type { AgentEvent } from "../protocol.ts";

/** A delay that began at this time is always over. */
const LONG_AGO_MS = -Infinity;

export class SupersededState {
  readonly #self: ProcessStart;
  readonly #config: AgentConfig;
  /** When a running later process was first reported, on the monotonic clock. Undefined while this process is valid. */
  #firstToldMs: number | undefined;
  #supersededBy: ProcessStart | undefined;

  constructor(self: ProcessStart, config: AgentConfig) {
    this.#self = self;
    this.#config = config;
  }

  /** The later process that has superseded this one, if any. */
  get supersededBy(): ProcessStart | undefined {
    return this.#supersededBy;
  }

  /**
   * True in both the contested and the superseded state. Members may then be rejecting this agent's streams, so a lack
   * of responses does not mean that it is alone.
   */
  get isContested(): boolean {
    return this.#firstToldMs !== undefined;
  }

  /**
   * Handles a direct stream from another process with this node's id. The stream proves that the process is running, so
   * a later one supersedes this one without delay, unless a member's report has already started the delay.
   */
  onDuplicateConnected(other: ProcessStart, now: Now): AgentEvent[] {
    if (!this.isCredible(other, now)) return [];
    this.#firstToldMs ??= LONG_AGO_MS;
    return this.#supersedeIfDelayIsOver(other, this.#firstToldMs, now);
  }

  onLaterProcessReported(later: ProcessStart, isStillRunning: boolean, now: Now): AgentEvent[] {
    if (!this.isCredible(later, now)) return [];
    // The `outlived` event makes the daemon restart this process with a boot number above `boot`.
    if (!isStillRunning) return [{ kind: "outlived", boot: later.boot }];
    this.#firstToldMs ??= now.monotonicMs;
    return this.#supersedeIfDelayIsOver(later, this.#firstToldMs, now);
  }

  #supersedeIfDelayIsOver(later: ProcessStart, contestedSinceMs: number, now: Now): AgentEvent[] {
    if (now.monotonicMs - contestedSinceMs < this.#config.supersededAfterMs) return [];
    const { boot, address } = later;
    const isNewlySuperseded = this.#supersededBy === undefined;
    // Keep track of the latest process, but emit the `doubled` event only when this one is first superseded.
    if (this.#supersededBy === undefined || isLater(later, this.#supersededBy)) this.#supersededBy = { boot, address };
    return isNewlySuperseded ? [{ kind: "doubled", boot, address }] : [];
  }

  /**
   * Whether `start` is later than this process's start, but not in the future. Boot numbers are based on the wall
   * clock. If this node restarted with a boot number above one from the future, the other members would reject it
   * permanently.
   */
  isCredible(start: ProcessStart, { wallMs }: Now): boolean {
    return isLater(start, this.#self) && start.boot <= wallMs + this.#config.membership.bootAheadMs;
  }
}
