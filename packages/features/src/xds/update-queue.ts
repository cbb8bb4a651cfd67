/**
 * Paces the rebuilding of the endpoint lists that Envoy and gRPC clients receive over xDS. An app has one list (an
 * `Assignment`) for each region that its clients are in, so one change to `web` can outdate many lists. They wait in
 * this queue, where the apps take turns, so that one large or frequently changing app cannot delay the others.
 */
import { type Clock, ThrottledApps } from "@patina/view";
import type { Assignment } from "./assignment.ts";

/** The shortest interval between two updates of one app, because a deployment changes it many times in a row. */
const GAP_MS = 20;
/** How long one app's lists are rebuilt before other apps get a turn, even if some client regions are still waiting. */
const TURN_MS = 20;

export class UpdateQueue {
  readonly #clock: Clock;
  readonly #outdatedByApp = new Map<string, Set<Assignment>>();
  readonly #waitingApps: ThrottledApps;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#waitingApps = new ThrottledApps(clock, GAP_MS, (app) => this.#updateApp(app));
  }

  add(assignment: Assignment): void {
    const app = assignment.requested.name;
    const outdated = this.#outdatedByApp.get(app) ?? new Set<Assignment>();
    this.#outdatedByApp.set(app, outdated.add(assignment));
    this.#waitingApps.add(app);
  }

  delete(assignment: Assignment): void {
    this.#outdatedByApp.get(assignment.requested.name)?.delete(assignment);
  }

  close(): void {
    this.#waitingApps.clear();
  }

  /** Updates an app's outdated lists for up to `TURN_MS`, and queues the app again if some remain. */
  #updateApp(app: string): void {
    const outdated = this.#outdatedByApp.get(app) ?? new Set<Assignment>();
    const untilMs = this.#clock.monotonicMs() + TURN_MS;
    for (const assignment of [...outdated]) {
      outdated.delete(assignment);
      if (assignment.listeners.size > 0) assignment.update();
      if (this.#clock.monotonicMs() >= untilMs) break;
    }
    if (outdated.size > 0) this.#waitingApps.add(app);
    else this.#outdatedByApp.delete(app);
  }
}
