/**
 * How far this node trusts its own observations of others. A node that is slow, overloaded or cut off finds all members silent,
 * and should conclude that the fault is its own. Lifeguard (Dadgar, Phillips, Currey, 2017), section IV.A. The isolation guard
 * goes further: if too many different probes fail, the node makes almost no accusations.
 *
 * Lifeguard's score falls with every answered probe, so it forgets an overload that lasts. Overloaded hosts then suspect each other
 * all the time, and the rumours add to their load. So the average delay of timers sets a floor for the score.
 */
import { assert } from "@patina/base";
import type { MembershipConfig } from "./config.js";

/** The average delay is that of about so many timers. None counts for more than so many steps, since a single stall is no overload. */
const TIMERS = 16;
const STEPS_MAX = TIMERS - 1;

export class LocalHealth {
  readonly #config: MembershipConfig;
  #score = 0;
  #averageLateMs = 0;
  #outcomes: boolean[] = []; // Of the last `isolationWindow` probes; true if answered.
  #accusedMs = Number.NEGATIVE_INFINITY;

  constructor(config: MembershipConfig) {
    this.#config = config;
  }

  /** 0 is the best. The probe interval is multiplied by 1 + this score. */
  get score(): number {
    return this.isIsolated ? this.#config.localHealthMax : Math.max(this.#score, this.slowdown - 1);
  }

  /** The factor for the times of gossip, direct acks and suspicions. It is 1 unless the host is overloaded. */
  get slowdown(): number {
    return 1 + Math.min(this.#config.localHealthMax, Math.floor(this.#averageLateMs / this.#config.overloadStepMs));
  }

  /** Call it for one regular timer. Real timers also fire up to a millisecond early, which counts as on time. */
  noteDelay(lateMs: number, clusterSize: number): void {
    const { overloadStepMs, overloadFromMembers } = this.#config;
    const boundedMs = Math.max(0, Math.min(lateMs, STEPS_MAX * overloadStepMs));
    const countedMs = clusterSize < overloadFromMembers ? 0 : boundedMs;
    this.#averageLateMs += (countedMs - this.#averageLateMs) / TIMERS;
  }

  get isIsolated(): boolean {
    const failures = this.#outcomes.filter((answered) => !answered).length;
    return failures > this.#config.isolationWindow * this.#config.isolationFraction;
  }

  probeAnswered(): void {
    this.#record(true);
    this.#worsenBy(-1);
  }

  /** `silentHelpers`: helpers that sent neither the answer nor a nack, which suggests that the fault is ours. */
  probeFailed(silentHelpers: number): void {
    assert(silentHelpers >= 0, "helpers are counted");
    this.#record(false);
    this.#worsenBy(silentHelpers);
  }

  /** Called if this process stalled, or had to refute an accusation. */
  worsen(): void {
    this.#worsenBy(1);
  }

  /** Whether a silent member may be accused now. If so, this counts as an accusation. */
  mayAccuse(nowMs: number): boolean {
    if (this.isIsolated && nowMs - this.#accusedMs < this.#config.isolatedAccusationMs) return false;
    this.#accusedMs = nowMs;
    return true;
  }

  #record(answered: boolean): void {
    this.#outcomes.push(answered);
    if (this.#outcomes.length > this.#config.isolationWindow) this.#outcomes.shift();
  }

  #worsenBy(points: number): void {
    this.#score = Math.max(0, Math.min(this.#config.localHealthMax, this.#score + points));
  }
}
