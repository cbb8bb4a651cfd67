/**
 * Keeps the summary of a region's apps up to date. The summary has one row per app with its class (serving or standby),
 * and one agent of the region, the publisher, sends it to the global index. A change takes this path:
 *
 *   the app's rows change ─► `pending` ─► `examineSomeApps` ─► `stepSummary` ─► outbox ─► global index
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
  /** Knows whether an audit is running. An audit reads the index back, and repairs the rows that differ. */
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

  /** Begins to build the summary from the region's data, unless it exists already. */
  ensureSummary(now: Now): void {
    this.#state ??= newPublisherState(this.#view, this.#generation, this.#config);
    this.queueAllAppsIfRedefined(now);
  }

  discardSummary(): void {
    const { transitions, repaired } = this.counts;
    Object.assign(this.#discardedCounts, { transitions, repaired });
    this.#state = undefined;
  }

  /** Users define in SQL which rows make up an app. If this summary has not seen that SQL, all apps become pending. */
  queueAllAppsIfRedefined(now: Now): void {
    if (this.#state === undefined) return;
    const { pending, summary } = this.#state;
    // `review` does nothing unless the SQL is new. It then queues the database's apps, and also the two lists given to
    // it, because those apps may not exist under the new definition.
    const publishedApps = summary.apps();
    const appsWaitingForRoom = summary.overflow.apps(); // A region may publish only a limited number of apps.
    const hasQueuedAllApps = pending.review(publishedApps, appsWaitingForRoom);
    // The `look` timer calls `examineSomeApps`.
    if (hasQueuedAllApps) this.#effects.wakeAfter("look", this.#config.lookAgainMs, now);
  }

  /** Reads the classes of a batch of pending apps from the database, and passes the changes to the summary. */
  examineSomeApps(now: Now): void {
    if (this.#state === undefined) return;
    const { pending, summary } = this.#state;
    for (const { app, class: appClass } of pending.examine(this.#config.appsPerLook)) {
      if (appClass === "unreadable") {
        // The schema's definition of an app fails on this app's rows.
        this.#effects.push({ kind: "unreadable", app });
        continue;
      }
      // A vanished app is always passed on, because the summary may still list it as waiting for room in the index.
      const hasVanished = appClass === undefined;
      const isUnchanged = !hasVanished && appClass === summary.classOf(app);
      if (isUnchanged) continue;
      const changedAt = this.#view.highWater(app); // The latest timestamp of the app's rows.
      this.stepSummary({ kind: "observed", app, class: appClass, highWater: changedAt }, now);
    }
  }

  /** The summary is a state machine. This gives it one input, and queues the rows that it publishes or withdraws. */
  stepSummary(input: SummaryInput, now: Now): void {
    if (this.#state === undefined) return;
    const { summary, indexAudit } = this.#state;
    for (const effect of summary.handle(input, now)) {
      switch (effect.kind) {
        case "publish":
        case "withdraw": {
          const { app, highWater } = effect;
          // A running audit may still see the app's old row in the index, and must not try to repair it.
          const isAuditRunning = this.#rounds.underWay !== undefined;
          if (isAuditRunning) indexAudit.onPublished(app);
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

  /** The class that the index should have. Unlike `classOf`, it includes a vanished app whose row awaits removal. */
  advertised(app: string): PlacementClass | undefined {
    const summarized = this.#state?.summary.advertised(app);
    const isSummaryComplete = this.#state?.pending.waiting === 0;
    if (summarized !== undefined || isSummaryComplete) return summarized;
    // The app may not have been examined yet, so read its class from the database.
    if (appNameProblem(app) !== undefined) return undefined;
    const appClass = this.#view.classOf(app);
    return appClass === "unreadable" ? undefined : appClass;
  }
}
