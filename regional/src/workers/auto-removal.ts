/**
 * Removes hosts that stay away for longer than the region's `auto-remove` limit. A removal first hides the host's
 * machines, and deletes their rows three days later. Every second, the region's coordinator asks `AbsenceTracker` which
 * steps are due, and writes those steps.
 */
import { AbsenceTracker, type AbsenceRecord, WHOLE_REGION } from "@patina/endpoints";
import type { HostAgent, RouterReports } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";
import { absentHosts, type AbsentWorkerHost } from "./absent-hosts.js";
import { writeRemovalStep } from "./removal-step.js";

/** The most hosts that one tick handles. The others wait for the next second. */
const HOSTS_AT_ONCE_MAX = 20;
/** After a failed write, a host is skipped for this long, so that it does not block the others. */
const RETRY_AFTER_MS = 30_000;

/** One step of a removal: the host, and the new value of the replicated record that tracks the host's absence. */
type Step = [host: AbsentWorkerHost, nextRecord: AbsenceRecord];

export class AutoRemoval {
  readonly #daemon: HostAgent;
  readonly #workers: Workers;
  readonly #routerReports: RouterReports;
  readonly #absenceTracker: AbsenceTracker;
  readonly #lastFailureMsByHost = new Map<string, number>();
  /**
   * When this agent was last isolated, meaning that it reached less than half of its region. An isolated agent cannot
   * tell which hosts are really away, so absences count only from this time.
   */
  #lastIsolatedMs = -Infinity;
  #isWriting = false;

  constructor(daemon: HostAgent, workers: Workers, routerReports: RouterReports) {
    this.#daemon = daemon;
    this.#workers = workers;
    this.#routerReports = routerReports;
    this.#absenceTracker = new AbsenceTracker(daemon.database.cluster.generation);
    // The listener is called both when an isolation begins and when it ends, so the last call records the end.
    workers.onCutOffChanged(() => (this.#lastIsolatedMs = this.#daemon.now().monotonicMs));
  }

  /** Starts writing the due steps, if this agent is the coordinator. Call it every second. */
  tick(isCoordinator: () => boolean): void {
    const regionSettings = this.#daemon.database.orders.of(WHOLE_REGION);
    const limitSeconds = regionSettings["auto-remove"]?.detail;
    if (limitSeconds === undefined || this.#isWriting || !isCoordinator()) return;
    const nowMs = this.#daemon.now().monotonicMs;
    this.#forgetOldFailures(nowMs);
    const steps = this.#dueSteps(limitSeconds * 1000, nowMs);
    this.#isWriting = true;
    void this.#writeSteps(steps).finally(() => (this.#isWriting = false));
  }

  #forgetOldFailures(nowMs: number): void {
    for (const [id, atMs] of this.#lastFailureMsByHost)
      if (nowMs - atMs > RETRY_AFTER_MS) this.#lastFailureMsByHost.delete(id);
  }

  #dueSteps(limitMs: number, nowMs: number): Step[] {
    const hosts = absentHosts(this.#daemon, this.#workers, this.#lastIsolatedMs);
    // The absent hosts could be running on the other side of a partition, so the tracker consults the routers.
    const routersSeeNoPartition = () => this.#routerReports.isUndivided();
    return this.#absenceTracker
      .recordsToWrite(hosts, limitMs, nowMs, routersSeeNoPartition)
      .filter(([host]) => !this.#lastFailureMsByHost.has(host.id))
      .slice(0, HOSTS_AT_ONCE_MAX);
  }

  async #writeSteps(steps: readonly Step[]): Promise<void> {
    for (const [host, nextRecord] of steps) {
      await writeRemovalStep(this.#daemon, this.#workers, host, nextRecord).catch((err: unknown) => {
        this.#lastFailureMsByHost.set(host.id, this.#daemon.now().monotonicMs);
        this.#daemon.log.warn({ err, worker: host.worker }, "cannot remove a worker that has stayed away");
      });
    }
  }
}
