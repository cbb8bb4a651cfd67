/**
 * Detects members that are alive but unfit to do work for others, such as relaying or helping a member to catch up. A
 * member is unfit if its main thread is lagging, or if it is flapping: repeatedly being declared dead and returning.
 *
 * Probes reveal neither problem. A lagging member responds to them from a separate thread, and a flapping member is
 * alive most of the time. An unfit member is not suspected of being dead; the others just avoid relying on it.
 */
import type { NodeId, Now } from "@patina/base";
import type { MembershipConfig } from "./config.ts";
import type { Outbox } from "./outbox.ts";

interface FitnessRecord {
  isLagging: boolean;
  /** The times at which the member returned after being declared dead, within the last `flapWindowMs`. */
  returnsMs: number[];
  isFit: boolean;
}

export class FlapDetector {
  readonly #config: MembershipConfig;
  readonly #outbox: Outbox;
  /** Has entries only for members that have lagged or returned. */
  readonly #records = new Map<NodeId, FitnessRecord>();

  constructor(config: MembershipConfig, outbox: Outbox) {
    this.#config = config;
    this.#outbox = outbox;
  }

  noteLag(node: NodeId, lagMs: number, now: Now): void {
    const isLagging = lagMs > this.#config.lagMaxMs;
    if (!isLagging && !this.#records.has(node)) return;
    const record = this.#record(node);
    record.isLagging = isLagging;
    this.#update(node, record, now);
  }

  /** Records that a node is back after it had been declared dead. */
  noteReturn(node: NodeId, now: Now): void {
    const record = this.#record(node);
    record.returnsMs.push(now.monotonicMs);
    this.#update(node, record, now);
  }

  /** Called regularly, because a flapping member becomes fit again as time passes. */
  review(now: Now): void {
    for (const [node, record] of this.#records) {
      this.#update(node, record, now);
      if (record.isFit && record.returnsMs.length === 0) this.#records.delete(node);
    }
  }

  forget(node: NodeId): void {
    this.#records.delete(node);
  }

  #record(node: NodeId): FitnessRecord {
    let record = this.#records.get(node);
    if (record === undefined) this.#records.set(node, (record = { isLagging: false, returnsMs: [], isFit: true }));
    return record;
  }

  /** Recomputes whether the member is fit, and reports it if that has changed. */
  #update(node: NodeId, record: FitnessRecord, now: Now): void {
    const { flapWindowMs, flapsMax } = this.#config;
    // Keep only enough entries to detect flapping, so that a node that keeps flapping cannot grow the list.
    record.returnsMs = record.returnsMs.filter((ms) => now.monotonicMs - ms < flapWindowMs).slice(-flapsMax - 1);
    const isFit = !record.isLagging && record.returnsMs.length <= flapsMax;
    if (isFit === record.isFit) return;
    record.isFit = isFit;
    this.#outbox.reportFitness(node, isFit);
  }
}
