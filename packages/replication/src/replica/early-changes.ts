/**
 * Changes stamped ahead of this node's clock. They wait until they are due, so that one fast clock does not advance all
 * others. A clock that is far ahead raises an alarm.
 */
import { type Change, type Hlc, hlcFromMs, hlcToMs, type Now, type OriginId } from "@patina/base";
import type { AgentConfig } from "../config.js";
import { event, type ReplicaEffect } from "./replica-effect.js";

/** Early changes are checked at least this often, because the wall clock may be set meanwhile. */
const DUE_CHECK_MS = 5000;

export class EarlyChanges {
  readonly #config: AgentConfig["gossip"];
  #isDueScheduled = false;
  /** Origins whose next change is early. Their versions are not requested, since they could not be kept. */
  #waiting: ReadonlySet<OriginId> = new Set();
  /** Origins whose clocks have raised the alarm. */
  #alarmed: ReadonlySet<OriginId> = new Set();

  constructor(config: AgentConfig) {
    this.#config = config.gossip;
  }

  has(origin: OriginId): boolean {
    return this.#waiting.has(origin);
  }

  /** Early changes are being checked now. */
  onDue(): void {
    this.#isDueScheduled = false;
  }

  /**
   * The latest timestamp accepted now. Accepted timestamps count as much as the wall clock, so that a cluster continues
   * from where it was after all wall clocks are set back.
   */
  latestAccepted({ wallMs }: Now, highWater: Hlc): Hlc {
    const wall = hlcFromMs(wallMs);
    return (wall > highWater ? wall : highWater) + hlcFromMs(this.#config.aheadMaxMs);
  }

  /** Takes the next change of each origin that waits, and schedules a check for when the first is due. */
  await(early: readonly Change[], now: Now): ReplicaEffect[] {
    this.#waiting = new Set(early.map(({ origin }) => origin));
    const { aheadMaxMs, aheadAlarmMs } = this.#config;
    const effects: ReplicaEffect[] = [];
    let soonestMs = DUE_CHECK_MS;
    for (const { origin, hlc } of early) {
      const aheadMs = hlcToMs(hlc) - now.wallMs;
      soonestMs = Math.min(soonestMs, Math.max(1, aheadMs - aheadMaxMs));
      if (aheadMs > aheadAlarmMs && !this.#alarmed.has(origin)) {
        effects.push(event({ kind: "clock-ahead", origin, aheadMs }));
      }
    }
    const far = early.filter(({ hlc }) => hlcToMs(hlc) - now.wallMs > aheadAlarmMs);
    this.#alarmed = new Set(far.map(({ origin }) => origin));
    if (early.length === 0 || this.#isDueScheduled) return effects;
    this.#isDueScheduled = true;
    return [...effects, { kind: "wake", afterMs: soonestMs, timer: { kind: "due" } }];
  }
}
