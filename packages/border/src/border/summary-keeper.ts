/**
 * Keeps the summary of a region's apps up to date, for `Border`. The summary has one row per app with its class
 * (serving or standby), and is what the region publishes to the global index. One agent of the region is the
 * publisher. Only that agent, and the few that are next in line to replace it, keep a summary.
 *
 * 1. An app becomes pending when its rows change. All apps do when the summary is new, or the schema redefines apps.
 * 2. Each `look` timer examines a batch of pending apps, and tells the summary about those whose class has changed.
 * 3. The rows that the summary then publishes or withdraws go into the outbox, which sends them to a router.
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

  /** Schedules all apps for examination if the schema's definition of an app has changed. */
  reviewDefinition(now: Now): void {
    if (this.#state === undefined) return;
    const { pending, summary } = this.#state;
    // The apps of the old definition must be examined too, because they may no longer exist.
    const publishedApps = summary.apps();
    const appsOverRegionLimit = summary.overflow.apps();
    const hasMarkedAllPending = pending.review(publishedApps, appsOverRegionLimit);
    if (hasMarkedAllPending) this.#effects.wakeAfter("look", this.#config.lookAgainMs, now);
  }

  /** Examines one batch of pending apps. `highWater` is the latest timestamp of an app's rows. */
  examineSomeApps(now: Now): void {
    if (this.#state === undefined) return;
    const { pending, summary } = this.#state;
    for (const { app, class: cls } of pending.examine(this.#config.appsPerLook)) {
      if (cls === "unreadable") {
        // The schema's definition of an app fails on this app's rows.
        this.#effects.push({ kind: "unreadable", app });
        continue;
      }
      // A vanished app is always passed on, because the summary may still list it among those over the region's limit.
      const hasVanished = cls === undefined;
      if (hasVanished || cls !== summary.classOf(app))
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
          // An audit that is reading the index right now may still see the old row, and must not try to repair it.
          const isAuditInFlight = this.#rounds.underWay !== undefined;
          if (isAuditInFlight) indexAudit.onPublished(app);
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
}
