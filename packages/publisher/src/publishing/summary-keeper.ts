/**
 * Keeps the summary of a region's apps up to date. The summary has one row per app, with the app's class (`serving` or
 * `standby`). One agent of the region, the publisher, sends these rows to the global index.
 *
 * 1. When an app changes in the database, the app is queued in `pending`.
 * 2. `examineSomeApps` reads the app's class from the database.
 * 3. `stepSummary` passes the class to the summary, and puts any changed row in the outbox for sending.
 */
import { appNameProblem, type Now } from "@patina/base";
import type { PlacementClass } from "../rows.ts";
import type { SummaryInput } from "../summary-messages.ts";
import type { AuditRounds } from "./audit-rounds.ts";
import type { PublisherConfig } from "./config.ts";
import { type PublisherState, newPublisherState } from "./publisher-state.ts";
import type { PublisherCounts } from "./messages.ts";
import type { Outbox } from "./outbox.ts";
import type { RegionView } from "./region-view.ts";
import type { EffectQueue } from "./effect-queue.ts";

export class SummaryKeeper {
  readonly #view: RegionView;
  /** Increases each time the region is restored from a backup. */
  readonly #generation: number;
  readonly #config: PublisherConfig;
  readonly #outbox: Outbox;
  /** Knows whether an audit is running. An audit reads the index back, and repairs the rows that differ. */
  readonly #rounds: AuditRounds;
  readonly #effects: EffectQueue;
  /** The summary and its queue of pending apps. Set only on the publisher, and on agents that may have to take over. */
  #state: PublisherState | undefined;
  /** The counters of summaries that have been discarded, so that the totals never decrease. */
  readonly #discardedCounts = { transitions: 0, repaired: 0 };
  /** Without routers, the summary stays empty, and changed apps are examined only for the operator's reports. */
  hasRouters = true;

  constructor(
    view: RegionView,
    generation: number,
    config: PublisherConfig,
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

  /** Queues all apps if the summary is new, or if users have changed the SQL that defines which rows make up an app. */
  queueAllAppsIfRedefined(now: Now): void {
    if (this.#state === undefined) return;
    const { pending, summary } = this.#state;
    // The apps of the old definition must be examined too, because they may not exist under the new definition.
    const publishedApps = summary.apps();
    const appsWaitingForRoom = summary.overflow.apps(); // A region may publish only a limited number of apps.
    // Besides these two lists, this queues all apps in the database.
    const hasQueuedAllApps = pending.queueAllIfRedefined(this.hasRouters, publishedApps, appsWaitingForRoom);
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
      if (!this.hasRouters) continue;
      // A vanished app never counts as unchanged. `observedClassOf` is also undefined for an app that is waiting for
      // room in the index, and the summary must learn that such an app is gone.
      const hasVanished = appClass === undefined;
      const isUnchanged = !hasVanished && appClass === summary.observedClassOf(app);
      if (isUnchanged) continue;
      const changedAt = this.#view.latestTimestampOf(app);
      this.stepSummary({ kind: "observed", app, class: appClass, highWater: changedAt }, now);
    }
  }

  /** Passes one input to the summary, which is a state machine, and queues the resulting rows, timers and reports. */
  stepSummary(input: SummaryInput, now: Now): void {
    if (this.#state === undefined) return;
    const { summary, indexAudit } = this.#state;
    for (const effect of summary.handle(input, now)) {
      switch (effect.kind) {
        case "publish":
        case "withdraw": {
          const { app, highWater } = effect;
          // A running audit may still see the app's old row in the index, and must not try to repair it.
          const isAuditRunning = this.#rounds.requestInFlight !== undefined;
          if (isAuditRunning) indexAudit.onPublished(app);
          this.#outbox.offer({ app, class: effect.kind === "publish" ? effect.class : undefined, highWater });
          break;
        }
        case "wake":
          // Label the timer, so that `Publisher` passes it back to the summary when it fires.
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
  get counts(): Pick<PublisherCounts, "transitions" | "repaired" | "held"> {
    const counts = this.#state?.summary.counts;
    const transitions = this.#discardedCounts.transitions + (counts?.transitions ?? 0);
    const repaired = this.#discardedCounts.repaired + (counts?.repaired ?? 0);
    return { transitions, repaired, held: counts?.held ?? 0 };
  }

  /**
   * Returns the class that the index should have for the app. A vanished app keeps its class until its row is removed.
   */
  advertisedClassOf(app: string): PlacementClass | undefined {
    const summarized = this.#state?.summary.advertisedClassOf(app);
    const isSummaryComplete = this.hasRouters && this.#state?.pending.waiting === 0;
    if (summarized !== undefined || isSummaryComplete) return summarized;
    // The app may not have been examined yet, so read its class from the database.
    if (appNameProblem(app) !== undefined) return undefined;
    const appClass = this.#view.classOf(app);
    return appClass === "unreadable" ? undefined : appClass;
  }
}
