/**
 * Keeps the summary of a region's apps up to date. The summary has one row per app with its class (serving or standby),
 * and one agent of the region, the publisher, sends it to the global index.
 *
 * An app whose rows change is queued as `pending`. `examineSomeApps` reads the classes of some pending apps, and
 * `stepSummary` puts the resulting changes into the outbox, which sends them to the index.
 */
import { appNameProblem, type Now } from "@patina/base";
import type { PlacementClass } from "../rows.js";
import type { SummaryInput } from "../summary-messages.js";
import type { AuditRounds } from "./audit-rounds.js";
import type { BorderConfig } from "./config.js";
import { type PublisherState, newPublisherState } from "./publisher-state.js";
import type { BorderCounts } from "./messages.js";
import type { Outbox } from "./outbox.js";
import type { RegionView } from "./region-view.js";
import type { EffectQueue } from "./effect-queue.js";

export class SummaryKeeper {
  readonly #view: RegionView;
  /** Increases each time the region is restored from a backup. */
  readonly #generation: number;
  readonly #config: BorderConfig;
  readonly #outbox: Outbox;
  /** The audits, which compare the index with the summary, and repair the rows that differ. */
  readonly #rounds: AuditRounds;
  readonly #effects: EffectQueue;
  /** The summary, its pending apps and its audit. Set only on the publisher, and on the agents next in line. */
  #state: PublisherState | undefined;
  /** The counters of summaries that have been discarded, so that the totals never decrease. */
  readonly #discardedCounts = { transitions: 0, repaired: 0 };

  constructor(
    view: RegionView,
    generation: number,
    config: BorderConfig,
    outbox: Outbox,
    rounds: AuditRounds,
    effects: EffectQueue,
  ) {
    this.#view = view;
    this.#generation = generation;
    this.#config = config;
    this.#outbox = outbox;
    this.#rounds = rounds;
    this.#effects = effects;
  }

  /** Examines a batch of apps when the `look` timer fires. `highWater` is the latest timestamp of an app's rows. */
  examineSomeApps(now: Now): void {
    if (this.#state === undefined) return;
    const { pending, summary } = this.#state;
    for (const { app, class: cls } of pending.examine(this.#config.appsPerLook)) {
      if (cls === "unreadable") {
        // The schema's definition of an app fails on this app's rows.
        this.#effects.push({ kind: "unreadable", app });
        continue;
      }
      // A vanished app is always passed on, because the summary may still list it as waiting for room in the index.
      const hasVanished = cls === undefined;
      const previousClass = summary.classOf(app);
      if (hasVanished || cls !== previousClass)
        this.stepSummary({ kind: "observed", app, class: cls, highWater: this.#view.highWater(app) }, now);
    }
  }

  /** Passes an input to the summary, and queues the rows that it publishes or withdraws. */
  stepSummary(input: SummaryInput, now: Now): void {
    if (this.#state === undefined) return;
    const { summary, indexAudit } = this.#state;
    for (const effect of summary.handle(input, now)) {
      switch (effect.kind) {
        case "publish":
        case "withdraw": {
          const { app, highWater } = effect;
          this.#exemptFromRunningAudit(indexAudit, app);
          this.#outbox.offer({ app, class: effect.kind === "publish" ? effect.class : undefined, highWater });
          break;
        }
        case "wake":
          // Label the timer, so that `Border` passes it back to the summary when it fires.
          this.#effects.push({ ...effect, timer: { kind: "summary", timer: effect.timer } });
          break;
        case "held":
        case "repair":
        case "refused":
          this.#effects.push(effect); // These are only reports for the operator.
      }
    }
  }

  /** An audit that is reading the index right now may still see the app's old row, and must not try to repair it. */
  #exemptFromRunningAudit(audit: PublisherState["indexAudit"], app: string): void {
    if (this.#rounds.underWay !== undefined) audit.onPublished(app);
  }

  get state(): PublisherState | undefined {
    return this.#state;
  }

  /** Counts published changes (`transitions`), `repaired` index rows, and removals now `held` for an operator. */
  get counts(): Pick<BorderCounts, "transitions" | "repaired" | "held"> {
    const counts = this.#state?.summary.counts;
    const transitions = this.#discardedCounts.transitions + (counts?.transitions ?? 0);
    const repaired = this.#discardedCounts.repaired + (counts?.repaired ?? 0);
    return { transitions, repaired, held: counts?.held ?? 0 };
  }

  /** The class that the index should have for the app. Without a complete summary, the region's rows are read. */
  advertised(app: string): PlacementClass | undefined {
    const summarized = this.#state?.summary.advertised(app);
    const isSummaryComplete = this.#state?.pending.waiting === 0;
    if (summarized !== undefined || isSummaryComplete) return summarized;
    if (appNameProblem(app) !== undefined) return undefined;
    const cls = this.#view.classOf(app);
    return cls === "unreadable" ? undefined : cls;
  }

  /** Begins to build the summary from the region's data, or drops it. */
  keepSummary(isWanted: boolean, now: Now): void {
    if (isWanted) this.#state ??= newPublisherState(this.#view, this.#generation, this.#config);
    else {
      const { transitions, repaired } = this.counts;
      Object.assign(this.#discardedCounts, { transitions, repaired });
      this.#state = undefined;
    }
    this.reviewDefinition(now);
  }

  /** The schema defines which rows make up an app. If that definition has changed, all apps become pending. */
  reviewDefinition(now: Now): void {
    if (this.#state === undefined) return;
    const { pending, summary } = this.#state;
    // The apps of the old definition must be examined too, because they may no longer exist.
    const publishedApps = summary.apps();
    const appsOverRegionLimit = summary.overflow.apps();
    const hasDefinitionChanged = pending.review(publishedApps, appsOverRegionLimit);
    if (hasDefinitionChanged) this.#effects.wakeAfter("look", this.#config.lookAgainMs, now);
  }
}
