/**
 * Holds the results of the health census, which counts a region's machines app by app. Recording an app replaces its
 * earlier counts, and adjusts the region's totals by the difference. It also keeps three lists of apps:
 *
 * - An app is _unhealthy_ if it is meant to serve but has no healthy machine, whatever the cause.
 * - An app is _failing_ if it has no healthy machine, and at least one machine is failing, rather than starting.
 * - An app is _impaired_ if any of its machines is failing or unreachable.
 */
import { appNameProblem } from "@patina/base";
import { UNHEALTHY_APPS_MAX } from "@patina/contract";
import {
  type AppHealth,
  type Cause,
  type ExampleMachine,
  HEALTHS,
  isAllFailing,
  isOnlyStarting,
  NO_MACHINES,
} from "@patina/endpoints";
import { IMPAIRED_APPS_MAX, type ImpairedApp, isMostlyFailing, needsFailingNote } from "@patina/health";

/** How long an app must be failing before it is reported, so that a quick restart raises no alert. */
const WARN_AFTER_MS = 15_000;
/** Each new machine gets its own time to start, so an app whose machines are replaced in a loop needs a limit too. */
const APP_STARTS_WITHIN_MS = 60_000;
const WORKERS_NAMED_MAX = 3;

export class HealthTally {
  readonly totals = { ...NO_MACHINES };
  readonly #nowMs: () => number;
  /** The machine counts of each app that has at least one counted machine. */
  readonly #byApp = new Map<string, AppHealth>();
  readonly #failingSinceMs = new Map<string, number>();
  /** Since when all machines of an app have been failing or starting. */
  readonly #notPassingSinceMs = new Map<string, number>();
  /** Why each unhealthy app has no healthy machine. */
  readonly #unhealthy = new Map<string, Cause>();
  readonly #impaired = new Map<string, ImpairedApp>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** `cause` says why the app is unhealthy, and is undefined if it is not. */
  record(
    app: string,
    health: AppHealth,
    cause: Cause | undefined,
    failingWorkers: readonly string[],
    example?: ExampleMachine,
  ): void {
    if (!isAllFailing(health)) this.#notPassingSinceMs.delete(app);
    const sinceMs = isAllFailing(health) ? this.#notPassingSinceMs.getOrInsert(app, this.#nowMs()) : Infinity;
    if (example !== undefined && isOnlyStarting({ example }) && this.#nowMs() - sinceMs > APP_STARTS_WITHIN_MS) {
      const overdue = { ...example, status: "failing", cause: "the app has been starting for over a minute" };
      return this.record(app, health, cause ?? "failed-check", failingWorkers, overdue);
    }

    const before = this.#byApp.get(app) ?? NO_MACHINES;
    for (const kind of HEALTHS) this.totals[kind] += health[kind] - before[kind];
    if (HEALTHS.some((kind) => health[kind] > 0)) this.#byApp.set(app, health);
    else this.#byApp.delete(app);

    if (health.failing + health.silent === 0) this.#impaired.delete(app);
    else {
      const workers = failingWorkers.toSorted().slice(0, WORKERS_NAMED_MAX);
      this.#impaired.set(app, {
        app,
        machines: health,
        workers,
        workerCount: failingWorkers.length,
        ...(example && { example }),
      });
    }

    if (!isAllFailing(health) || isOnlyStarting({ example })) this.#failingSinceMs.delete(app);
    else if (!this.#failingSinceMs.has(app)) this.#failingSinceMs.set(app, this.#nowMs());

    // Apps with invalid names are skipped: no client can request them, and `unpublishable-apps` already reports them.
    if (cause === undefined || appNameProblem(app) !== undefined) this.#unhealthy.delete(app);
    else this.#unhealthy.set(app, cause);
  }

  /** The apps that have a result. An app may appear twice. */
  recordedApps(): string[] {
    return [...this.#byApp.keys(), ...this.#unhealthy.keys()];
  }

  unhealthyApps(): { byCause: Partial<Record<Cause, string[]>>; isTruncated: boolean } {
    const byCause: Partial<Record<Cause, string[]>> = {};
    let listedCount = 0;
    for (const [app, cause] of this.#unhealthy) {
      if (listedCount === UNHEALTHY_APPS_MAX) return { byCause, isTruncated: true };
      byCause[cause] ??= [];
      byCause[cause].push(app);
      listedCount++;
    }
    return { byCause, isTruncated: false };
  }

  /** If there are too many, this keeps those that `status` names, and then those that no other list has. */
  impairedApps(): ImpairedApp[] {
    const noted: ImpairedApp[] = [];
    const serving: ImpairedApp[] = [];
    const unhealthy: ImpairedApp[] = [];
    for (const entry of this.#impaired.values()) {
      const others = entry.machines.passing > 0 ? serving : unhealthy;
      const group = needsFailingNote(entry) ? noted : others;
      if (group.length < IMPAIRED_APPS_MAX && appNameProblem(entry.app) === undefined) group.push(entry);
    }
    return [...noted, ...serving, ...unhealthy].slice(0, IMPAIRED_APPS_MAX);
  }

  /** Includes apps whose machines all fail, so that a flapping last machine does not restart the alert's timer. */
  countMostlyFailing(): number {
    return [...this.#impaired.values()].filter(({ machines }) => isMostlyFailing(machines)).length;
  }

  /** The apps that have been failing for at least `WARN_AFTER_MS`. */
  failingApps(): ImpairedApp[] {
    const latestMs = this.#nowMs() - WARN_AFTER_MS;
    return [...this.#failingSinceMs].flatMap(([app, sinceMs]) =>
      sinceMs <= latestMs ? (this.#impaired.get(app) ?? []) : [],
    );
  }
}
