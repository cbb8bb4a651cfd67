/**
 * Rates this node's own health, so that it does not blame other members for its own problems. To a node that is slow,
 * overloaded or cut off, every member seems unresponsive. The worse its health score, the more slowly the node probes
 * (Lifeguard, section IV.A; Dadgar, Phillips and Currey, 2017).
 *
 * Patina adds two rules to Lifeguard:
 * - If too many recent probes have failed, the node considers itself isolated, and accuses almost no members of being
 *   down.
 * - The average delay of timers sets a minimum for the score. Lifeguard's score improves with every successful probe,
 *   so it misses a lasting overload. Overloaded hosts would then keep suspecting each other, and the resulting gossip
 *   would add to their load.
 */
import { assert, type NodeId } from "@patina/base";
import type { MembershipConfig } from "./config.ts";

/** The moving average of the delay covers roughly this many timers. */
const TIMERS_AVERAGED = 16;
/** Caps one timer's delay, in multiples of `overloadStepMs`, so that a single stall does not count as an overload. */
const STEPS_MAX = TIMERS_AVERAGED - 1;

export class LocalHealth {
  readonly #config: MembershipConfig;
  /** Lifeguard's score, before the two added rules are applied. */
  #score = 0;
  #averageLateMs = 0;
  /** The last `isolationWindow` probes: whether each succeeded, or its target if a helper has confirmed the failure. */
  #outcomes: (boolean | NodeId)[] = [];
  #accusedMs = Number.NEGATIVE_INFINITY;

  constructor(config: MembershipConfig) {
    this.#config = config;
  }

  /** 0 is the best. The probe interval is multiplied by 1 + this score. */
  get score(): number {
    if (this.isIsolated) return this.#config.localHealthMax;
    const overloadScore = this.slowdown - 1;
    return Math.max(this.#score, overloadScore);
  }

  /** Multiplies the gossip interval and the ack and suspicion timeouts. It is 1 unless the host is overloaded. */
  get slowdown(): number {
    return 1 + Math.min(this.#config.localHealthMax, Math.floor(this.#averageLateMs / this.#config.overloadStepMs));
  }

  /**
   * Records how late a periodic timer fired. Timers can also fire up to a millisecond early, which counts as on time.
   */
  noteDelay(lateMs: number, clusterSize: number): void {
    const { overloadStepMs, overloadFromMembers } = this.#config;
    const boundedMs = Math.max(0, Math.min(lateMs, STEPS_MAX * overloadStepMs));
    // A small cluster need not slow down: its gossip is cheap, and it detects failures on time despite the load.
    const countedMs = clusterSize < overloadFromMembers ? 0 : boundedMs;
    this.#averageLateMs += (countedMs - this.#averageLateMs) / TIMERS_AVERAGED;
  }

  get isIsolated(): boolean {
    // In a small cluster, one dead member gets a large share of the probes, and must not make this node seem isolated.
    const silentMembers = new Set(this.#outcomes.filter((outcome) => typeof outcome === "string"));
    const failures = silentMembers.size + this.#outcomes.filter((outcome) => outcome === false).length;
    return failures > this.#config.isolationWindow * this.#config.isolationFraction;
  }

  probeAnswered(): void {
    this.#record(true);
    this.#worsenBy(-1);
  }

  /**
   * Records a failed probe. `silentHelpers` counts the members that were asked to probe indirectly, but sent neither an
   * ack nor a nack. Each of them suggests that the fault is on this node's side. `confirmedTarget` is set if any
   * helper did send a nack.
   */
  probeFailed(silentHelpers: number, confirmedTarget?: NodeId): void {
    assert(silentHelpers >= 0, "helpers are counted");
    this.#record(confirmedTarget ?? false);
    this.#worsenBy(silentHelpers);
  }

  forgetFailures(): void {
    this.#outcomes = [];
    this.#score = 0;
  }

  /** Called if this process stalled, or had to refute an accusation. */
  worsen(): void {
    this.#worsenBy(1);
  }

  /** Returns false if this node must not accuse a member now, because it is isolated and has recently accused one. */
  tryRecordAccusation(nowMs: number): boolean {
    if (this.isIsolated && nowMs - this.#accusedMs < this.#config.isolatedAccusationMs) return false;
    this.#accusedMs = nowMs;
    return true;
  }

  #record(outcome: boolean | NodeId): void {
    this.#outcomes.push(outcome);
    if (this.#outcomes.length > this.#config.isolationWindow) this.#outcomes.shift();
  }

  #worsenBy(points: number): void {
    this.#score = Math.max(0, Math.min(this.#config.localHealthMax, this.#score + points));
  }
}
