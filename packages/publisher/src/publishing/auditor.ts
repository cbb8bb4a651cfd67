/**
 * Repairs the global index, in which routers record which regions run each app. One agent per region, the publisher,
 * updates the index. If `shop` starts while its region has no publisher, the index never gets a row for `shop`. The
 * publisher therefore regularly audits the index against the "summary", its own list of the region's apps:
 *
 * 1. `audit` asks a router for a checksum of each "part", a hash bucket of app names.
 * 2. `onSums` compares the checksums. Usually all match, and the audit is over.
 * 3. Otherwise, `audit` requests the rows of the differing parts, a few parts per round. `onIndex` repairs the rows.
 */
import type { Now } from "@patina/base";
import type { AuditRounds } from "./audit-rounds.ts";
import type { PublisherConfig } from "./config.ts";
import type { IndexedRow, IndexSums } from "./messages.ts";
import type { Outbox } from "./outbox.ts";
import type { EffectQueue } from "./effect-queue.ts";
import type { SummaryKeeper } from "./summary-keeper.ts";

export class Auditor {
  readonly #config: PublisherConfig;
  /**
   * Holds the summary, and `indexAudit`, which postpones premature repairs. Both are in `state`, which is undefined
   * while this agent keeps no summary.
   */
  readonly #keeper: SummaryKeeper;
  /** Queues the rows to publish, and chooses the router for the next request. */
  readonly #outbox: Outbox;
  /** Builds the audit's requests. It remembers the request in flight and the remaining rounds. */
  readonly #rounds: AuditRounds;
  /** Collects requests and timers for the caller to perform. This class does no I/O. */
  readonly #effects: EffectQueue;
  /** True while this agent is the publisher, and the fleet has routers. */
  #isEnabled = false;
  #auditedMs = -Infinity;
  /** Whether `audit` had to wait, so that `resumeIfWaiting` must call it again. */
  #isAuditWaiting = false;

  constructor(
    config: PublisherConfig,
    keeper: SummaryKeeper,
    outbox: Outbox,
    rounds: AuditRounds,
    effects: EffectQueue,
  ) {
    this.#config = config;
    this.#keeper = keeper;
    this.#outbox = outbox;
    this.#rounds = rounds;
    this.#effects = effects;
  }

  /** Abandons any running audit. Call it when this agent starts or stops publishing. */
  reset({ isEnabled }: { readonly isEnabled: boolean }): void {
    this.#isEnabled = isEnabled;
    this.#keeper.state?.indexAudit.forgetDeferredRemovals();
    this.#rounds.discardRemaining();
    this.#effects.cancelTimer("audit");
  }

  /** Sends the next request: for the next round of the running audit, or else for the checksums of a new audit. */
  audit(now: Now): void {
    if (!this.#isEnabled) {
      this.#isAuditWaiting = false;
      return;
    }
    const { state } = this.#keeper;
    // Wait while there is no summary, a request is in flight, or the outbox has a backlog. The audit must not simply be
    // skipped, because a new publisher relies on its first audit to publish the changes from before the takeover.
    if (state === undefined || this.#rounds.requestInFlight !== undefined || this.#outbox.hasBacklog) {
      this.#isAuditWaiting = true;
      return;
    }
    this.#isAuditWaiting = false;
    this.#auditedMs = now.monotonicMs;
    // Rows that are still in the outbox will differ from the index, but need no repair.
    state.indexAudit.skipUnsentApps(this.#outbox.apps());
    this.#effects.push(this.#rounds.startNextRequest(this.#outbox.preferredRouter, state.summary));
    this.#effects.wakeAfter("audit", this.#config.auditMs, now);
  }

  /** Step 2: compares the router's checksums with the summary's, and requests the rows of any parts that differ. */
  onSums(sums: IndexSums, now: Now): void {
    if (this.#rounds.requestInFlight?.kind !== "read-sums") return;
    const { state } = this.#keeper;
    // If this agent has stopped publishing meanwhile, discard the response as if the request had failed.
    if (state === undefined || !this.#isEnabled) return this.#rounds.onFailed();
    const differingParts = this.#rounds.onSums(sums, state.summary);
    // Undefined means that even one part has too many rows for a round. The audit starts again with smaller parts.
    if (differingParts === undefined) return this.audit(now);
    // The matching parts are correct, so `indexAudit` can drop the repairs that it has postponed for their rows.
    state.indexAudit.endWaitsOutside(differingParts);
    const hasRowsToRead = differingParts.wanted.length > 0;
    if (hasRowsToRead) this.audit(now);
  }

  /** Step 3: repairs the index rows that one round has read, and requests the next round. */
  onIndex(rows: readonly IndexedRow[], now: Now): void {
    const request = this.#rounds.requestInFlight;
    if (request?.kind !== "read-index") return;
    // This is false if `reset` has abandoned the audit since the request.
    const isRoundCurrent = this.#rounds.tryCompleteRound();
    if (!isRoundCurrent || this.#keeper.state === undefined) return;
    const { pending, summary, indexAudit } = this.#keeper.state;
    // If this agent has never managed to read an app from its database, it cannot judge the app's index row.
    const neverReadableApps = pending.unreadable.filter((app) => summary.advertisedClassOf(app) === undefined);
    const round = { parts: request.parts, isLast: !this.#rounds.hasRounds };
    // `indexAudit` postpones the repair of a row that is newer than this agent's data, because this agent may be
    // behind. It also saves all removals for the last round. Removing many apps needs an operator's confirmation, so
    // the summary must see the total before it removes any.
    const filteredRows = indexAudit.deferPrematureRepairs(rows, neverReadableApps, now, round);
    // The summary checks these rows against its own apps, and queues a correction for each wrong or missing row.
    this.#keeper.stepSummary({ kind: "index", rows: filteredRows, parts: request.parts }, now);
    if (!round.isLast) this.audit(now);
  }

  /** Schedules a retry at the next router, because the router that failed may still be loading the index. */
  onAuditFailed(now: Now): void {
    const request = this.#rounds.requestInFlight;
    if (request !== undefined) this.#outbox.failOverFrom(request.to);
    this.#rounds.onFailed();
    this.#effects.wakeAfter("audit", this.#config.retryMaxMs, now);
  }

  resumeIfWaiting(now: Now): void {
    if (this.#isAuditWaiting) this.audit(now);
  }

  /** Brings the next audit forward, but keeps a minimum interval between audits, because the index may be large. */
  auditSoon(now: Now): void {
    const { reportGatherMs: shortestDelayMs, reportAuditMs: shortestIntervalMs } = this.#config;
    const sinceLastAuditMs = now.monotonicMs - this.#auditedMs;
    this.#effects.wakeAfter("audit", Math.max(shortestDelayMs, shortestIntervalMs - sinceLastAuditMs), now);
  }
}
