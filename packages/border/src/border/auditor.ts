/**
 * Runs the audits with which a region's publisher (`Border`) repairs missing and superfluous rows in the global index.
 * An audit compares the index with the summary, the publisher's own list of the region's apps:
 *
 * 1. `audit` asks a router for a checksum of each "part", a hash bucket of app names.
 * 2. `onSums` compares the checksums. Usually all match, and the audit is over.
 * 3. Otherwise, `audit` requests the differing parts' rows in rounds, and `onIndex` has the summary repair them.
 *
 * `AuditRounds` builds the requests. `#keeper.state`, if this agent has one, holds the summary and the `indexAudit`,
 * which decides which of the differing rows to repair.
 *
 * A request waits while another is in flight, or while the outbox has a backlog of rows to send.
 */
import type { Now } from "@patina/base";
import type { AuditRounds } from "./audit-rounds.js";
import type { BorderConfig } from "./config.js";
import type { IndexedRow, IndexSums } from "./messages.js";
import type { Outbox } from "./outbox.js";
import type { EffectQueue } from "./effect-queue.js";
import type { SummaryKeeper } from "./summary-keeper.js";

export class Auditor {
  readonly #config: BorderConfig;
  readonly #keeper: SummaryKeeper;
  readonly #outbox: Outbox;
  readonly #rounds: AuditRounds;
  readonly #effects: EffectQueue;
  /** True while this agent is the publisher, and the fleet has routers. */
  #isEnabled = false;
  #auditedMs = -Infinity;
  /** An audit or its next round was due, and waits for an answer or for the outbox. */
  #isAuditWaiting = false;

  constructor(config: BorderConfig, keeper: SummaryKeeper, outbox: Outbox, rounds: AuditRounds, effects: EffectQueue) {
    this.#config = config;
    this.#keeper = keeper;
    this.#outbox = outbox;
    this.#rounds = rounds;
    this.#effects = effects;
  }

  /** Abandons any running audit. Call it when this agent starts or stops publishing. */
  reset({ isEnabled }: { readonly isEnabled: boolean }): void {
    this.#isEnabled = isEnabled;
    this.#keeper.state?.indexAudit.begin();
    this.#rounds.forget();
    this.#effects.cancelTimer("audit");
  }

  /**
   * Starts an audit or its next round. If that is not possible now, `resumeIfWaiting` starts it as soon as it is. It
   * must not be skipped, because a new publisher relies on its first audit to publish what changed before it took over.
   */
  audit(now: Now): void {
    if (!this.#isEnabled) {
      this.#isAuditWaiting = false;
      return;
    }
    const { state } = this.#keeper;
    if (state === undefined || this.#rounds.underWay !== undefined || this.#outbox.isBehind) {
      this.#isAuditWaiting = true;
      return;
    }
    this.#isAuditWaiting = false;
    this.#auditedMs = now.monotonicMs;
    // The outbox's apps have not reached the index yet, so they are left out of the comparison.
    state.indexAudit.onRequested(this.#outbox.apps());
    this.#effects.push(this.#rounds.request(this.#outbox.preferred, state.summary));
    this.#effects.wakeAfter("audit", this.#config.auditMs, now);
  }

  onSums(sums: IndexSums, now: Now): void {
    if (this.#rounds.underWay?.kind !== "read-sums") return;
    if (this.#keeper.state === undefined || !this.#isEnabled) return this.#rounds.onFailed();
    const differing = this.#rounds.onSums(sums, this.#keeper.state.summary);
    if (differing !== undefined) this.#keeper.state.indexAudit.onDiffering(differing);
    const needsSmallerParts = differing === undefined;
    if (needsSmallerParts || differing.wanted.length > 0) this.audit(now);
  }

  onIndex(rows: readonly IndexedRow[], now: Now): void {
    const request = this.#rounds.underWay;
    if (request?.kind !== "read-index") return;
    // This completes the round, which is obsolete if the publisher has changed since the request.
    const isRoundCurrent = this.#rounds.onRows();
    if (!isRoundCurrent || this.#keeper.state === undefined) return;
    const { pending, summary, indexAudit } = this.#keeper.state;
    // The summary knows nothing of an app whose local rows could never be read, so its index row is left alone.
    const neverReadableApps = pending.unreadable.filter((app) => summary.advertised(app) === undefined);
    const round = { parts: request.parts, isLast: !this.#rounds.hasRounds };
    this.#keeper.stepSummary(
      { kind: "index", rows: indexAudit.compare(rows, neverReadableApps, now, round), parts: request.parts },
      now,
    );
    if (!round.isLast) this.audit(now);
  }

  /** Retries at the next router, because this one may still be loading its map. */
  onAuditFailed(now: Now): void {
    const request = this.#rounds.underWay;
    if (request !== undefined) this.#outbox.onUnanswered(request.to);
    this.#rounds.onFailed();
    this.#effects.wakeAfter("audit", this.#config.retryMaxMs, now);
  }

  resumeIfWaiting(now: Now): void {
    if (this.#isAuditWaiting) this.audit(now);
  }

  /** Brings the next audit forward, but keeps `reportAuditMs` between audits, because the index may be large. */
  auditSoon(now: Now): void {
    const { reportGatherMs, reportAuditMs } = this.#config;
    const sinceLastAuditMs = now.monotonicMs - this.#auditedMs;
    this.#effects.wakeAfter("audit", Math.max(reportGatherMs, reportAuditMs - sinceLastAuditMs), now);
  }
}
