/**
 * Tracks the apps that have lost an endpoint and gained none since. `emptied-apps.ts` feeds in machine changes, oldest
 * first, and then checks which of these apps have no endpoint left. For example, when a machine of `shop` stops, `shop`
 * gets an entry. A second stop updates the entry, and a machine that becomes an endpoint removes it.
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
import type { AppChange } from "./journal.js";

export interface Loss {
  /** Counts what happened to the machines. Changes at most `DEPLOY_PAUSE_MS` apart are added up as one deployment. */
  readonly machines: ChangedMachines;
  readonly atMs: number;
  /** Whether the app has other endpoints. The caller looks this up. */
  endpointsLeft: "unchecked" | "some" | "none";
}

export class EndpointLosses {
  /** In the order in which the losses were added. */
  readonly byApp = new Map<string, Loss>();
  /** The value of the `state` column that a machine needs to be an endpoint, if any. */
  readonly #startedState: string | undefined;
  readonly #appsMax: number;
  /** Losses up to this time may be missing, because a limit was reached. At first, none are. */
  #incompleteUntilMs = -Infinity;

  constructor(startedState: string | undefined, appsMax: number) {
    this.#startedState = startedState;
    this.#appsMax = appsMax;
  }

  apply(change: AppChange): void {
    const { app, at, to: newState } = change;
    const isNewRow = change.from === null;
    if (isNewRow && !this.byApp.has(app)) return; // A new machine can only end a loss, and there is none.
    // Whether the endpoint was added, deleted, stopped or given a new address. Undefined if clients saw no difference.
    const effect = effectOnEndpoint(change, this.#startedState);
    if (effect === undefined || appNameProblem(app) !== undefined) return;
    if (isEndpoint(newState, this.#startedState)) {
      this.byApp.delete(app);
      return;
    }

    const earlierLoss = this.byApp.get(app);
    this.byApp.delete(app); // Adding the app again then makes it the newest entry.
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
   * Drops the oldest tenth at once, because iterating from the start of a `Map` also has to pass its deleted entries.
   */
  #dropOldest(): void {
    for (const [app, { atMs }] of this.byApp) {
      if (this.byApp.size <= this.#appsMax * 0.9) return;
      this.byApp.delete(app);
      this.markIncompleteUntil(atMs);
    }
  }
}
