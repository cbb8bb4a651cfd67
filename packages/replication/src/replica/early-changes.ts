/**
 * Delays received changes that are "early": their timestamps are more than `aheadMaxMs` ahead of this node's clock.
 * Applying such a change would advance this node's hybrid logical clock, so one fast clock would drag all others along.
 * The changes themselves stay in the inbox until they are due. This class tracks which origins are blocked, sets the
 * timer, and raises an alarm if a clock is far ahead.
 */
import { type Change, type Hlc, hlcFromMs, hlcToMs, type Now, type OriginId } from "@patina/base";
import type { AgentConfig } from "../config.ts";
import { event, type ReplicaEffect } from "./replica-effect.ts";

/** Early changes are checked at least this often, because the wall clock may be set meanwhile. */
const DUE_CHECK_MS = 5000;

export class EarlyChanges {
  readonly #config: AgentConfig["gossip"];
  #isDueScheduled = false;
  /**
   * The origins whose next change is early. No more of their changes are requested, because those could not be kept.
   */
  #blockedOrigins: ReadonlySet<OriginId> = new Set();
  /** Origins whose clocks have raised the alarm. */
  #alarmed: ReadonlySet<OriginId> = new Set();

  constructor(config: AgentConfig) {
    this.#config = config.gossip;
  }

  isBlocked(origin: OriginId): boolean {
    return this.#blockedOrigins.has(origin);
  }

  /** Records that the timer has fired. */
  onDue(): void {
    this.#isDueScheduled = false;
  }

  /**
   * The latest timestamp that may be applied now. A change may be `aheadMaxMs` ahead of the wall clock, or of the
   * latest timestamp seen so far if that is later. Replication thus continues even if all wall clocks are set back.
   */
  latestAccepted({ wallMs }: Now, latestSeen: Hlc): Hlc {
    const wall = hlcFromMs(wallMs);
    return (wall > latestSeen ? wall : latestSeen) + hlcFromMs(this.#config.aheadMaxMs);
  }

  /** Records the early change of each blocked origin, and schedules a check for when the first of them is due. */
  blockUntilDue(early: readonly Change[], now: Now): ReplicaEffect[] {
    this.#blockedOrigins = new Set(early.map(({ origin }) => origin));
    const { aheadMaxMs, aheadAlarmMs } = this.#config;
    const effects: ReplicaEffect[] = [];
    let soonestMs = DUE_CHECK_MS;
    for (const { origin, hlc } of early) {
      const aheadMs = hlcToMs(hlc) - now.wallMs;
      // A change becomes due as soon as it is no more than `aheadMaxMs` ahead.
      soonestMs = Math.min(soonestMs, Math.max(1, aheadMs - aheadMaxMs));
      if (aheadMs > aheadAlarmMs && !this.#alarmed.has(origin)) {
        effects.push(event({ kind: "clock-ahead", origin, aheadMs }));
      }
    }
    const alarmingChanges = early.filter(({ hlc }) => hlcToMs(hlc) - now.wallMs > aheadAlarmMs);
    this.#alarmed = new Set(alarmingChanges.map(({ origin }) => origin));
    if (early.length === 0 || this.#isDueScheduled) return effects;
    this.#isDueScheduled = true;
    return [...effects, { kind: "wake", afterMs: soonestMs, timer: { kind: "due" } }];
  }
}
