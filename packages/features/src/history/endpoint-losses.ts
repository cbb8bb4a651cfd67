/**
 * Tracks the apps that have lost an endpoint and gained none since. The caller feeds in machine changes, oldest first.
 * For example, when a machine of `shop` stops, `shop` gets a `Loss`. A second stop updates that loss. When any machine
 * of `shop` becomes an endpoint, the loss is removed.
 */
import { appNameProblem } from "@patina/base";
import {
  type ChangedMachines,
  countEffect,
  DEPLOY_PAUSE_MS,
  effectOnEndpoint,
  isEndpoint,
  NONE_CHANGED,
} from "@patina/endpoints";
import type { AppChange } from "./journal.ts";

export interface Loss {
  /**
   * How many endpoints the app has lost in its latest deployment, by cause. Changes belong to one deployment if they
   * are at most `DEPLOY_PAUSE_MS` apart.
   */
  readonly machines: ChangedMachines;
  readonly atMs: number;
  /** Whether the app has other endpoints. The caller looks this up. */
  endpointsLeft: "unchecked" | "some" | "none";
}

export class EndpointLosses {
  /** Each app's loss, with the most recently updated loss last. */
  readonly byApp = new Map<string, Loss>();
  /** The `state` that a machine needs to be an endpoint. Undefined if any state will do. */
  readonly #startedState: string | undefined;
  readonly #appsMax: number;
  /** Losses up to this time may be missing, because a limit was reached. */
  #incompleteUntilMs = -Infinity;

  constructor(startedState: string | undefined, appsMax: number) {
    this.#startedState = startedState;
    this.#appsMax = appsMax;
  }

  apply(change: AppChange): void {
    const { app, at, to: newState } = change;
    const isNewRow = change.from === null;
    if (isNewRow && !this.byApp.has(app)) return; // A new machine matters only if it can remove a loss.
    // `effect` says what clients saw, such as an added or a stopped endpoint. It is undefined if they saw no change.
    const effect = effectOnEndpoint(change, this.#startedState);
    if (effect === undefined || appNameProblem(app) !== undefined) return;
    if (isEndpoint(newState, this.#startedState)) {
      this.byApp.delete(app);
      return;
    }

    const earlierLoss = this.byApp.get(app);
    this.byApp.delete(app); // Delete first, so that `set` moves the app to the end of the map.
    const isSameDeploy = earlierLoss !== undefined && at - earlierLoss.atMs <= DEPLOY_PAUSE_MS;
    const machines = countEffect(isSameDeploy ? earlierLoss.machines : NONE_CHANGED, effect);
    this.byApp.set(app, { machines, atMs: Math.max(at, earlierLoss?.atMs ?? at), endpointsLeft: "unchecked" });
    if (this.byApp.size > this.#appsMax) this.#dropOldest();
  }

  markIncompleteUntil(atMs: number): void {
    this.#incompleteUntilMs = Math.max(this.#incompleteUntilMs, atMs);
  }

  isCompleteSince(sinceMs: number): boolean {
    return this.#incompleteUntilMs < sinceMs;
  }

  /**
   * Drops the oldest tenth of the losses. Dropping one loss per call would be slow, because each new iteration of a
   * `Map` first has to step over the entries that were deleted before.
   */
  #dropOldest(): void {
    for (const [app, { atMs }] of this.byApp) {
      if (this.byApp.size <= this.#appsMax * 0.9) return;
      this.byApp.delete(app);
      this.markIncompleteUntil(atMs);
    }
  }
}
