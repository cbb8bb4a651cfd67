/**
 * One watch: the history of events for one app and one set of filters (a _question_), such as `shop` with `?tag=blue`.
 * All clients with that question (its _watchers_) share it. When the app changes, `Watches` calls `markOutdated` at
 * once, and `update` a little later, which appends the differences to the history.
 *
 * The watch also knows the _age_ of its endpoint list, which is the most by which the list can be out of date.
 */
import { regionsInScope, type Viewpoint } from "@patina/placement";
import { withAddedAge, type AppSnapshot, AppWatch, defaultWatchConfig } from "@patina/view";
import type { WatchQuestion } from "../list-question.ts";
import type { OpenWatcher } from "./watcher.ts";

export class SharedWatch {
  readonly history: AppWatch;
  readonly watchers = new Set<OpenWatcher>();
  readonly #question: WatchQuestion;
  /** The regions that count towards the list's age, or undefined for all. */
  #regions: readonly string[] | undefined;
  /** The snapshot from which the latest update was built. */
  #snapshot: AppSnapshot | undefined;
  /** Set while a change of the app waits for its update: the time up to which the history has every change. */
  #completeUntilMs: number | undefined;

  constructor(app: string, historyId: string, question: WatchQuestion) {
    this.history = new AppWatch(app, historyId, defaultWatchConfig, question);
    this.#question = question;
  }

  /** From the first call until the next `update`, the list's age grows with the clock. */
  markOutdated(nowMs: number): void {
    if (this.#completeUntilMs !== undefined) return;
    // If the list is 200 ms old now, it has every change up to 200 ms ago, and gains no more until `update`.
    const ageMs = this.ageMs(nowMs) ?? 0;
    this.#completeUntilMs = nowMs - ageMs;
  }

  /**
   * Appends the events that lead to the app's state in `snapshot`. `viewpoint` has this agent's region and the rules
   * for turning machines into endpoints.
   */
  update(snapshot: AppSnapshot, viewpoint: Viewpoint, readClockMs: () => number): void {
    const { placement, madeMs: snapshotTakenAtMs } = snapshot;
    // `placement` has the app's machines by region, with ages as of the snapshot. Add the time that has passed since.
    const regions = placement.regions.map((region) => withAddedAge(region, readClockMs() - snapshotTakenAtMs));
    // These two flags tell the history whether the app may run in regions that the snapshot lacks.
    const { hasPartialMap, expectsNoOtherRegion } = snapshot;
    this.history.update({ placement: { ...placement, regions }, hasPartialMap, expectsNoOtherRegion }, viewpoint);
    this.#snapshot = snapshot;
    this.#regions = regionsInScope(snapshot, this.#question, viewpoint);
    this.#completeUntilMs = undefined;
  }

  /** Undefined before the first update. */
  ageMs(nowMs: number): number | undefined {
    if (this.#snapshot === undefined) return undefined;
    if (this.#completeUntilMs !== undefined) return Math.ceil(nowMs - this.#completeUntilMs);
    return this.#snapshot.ageMs(nowMs, this.#regions);
  }
}
