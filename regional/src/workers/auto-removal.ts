/**
 * Removes hosts that stay away for longer than the region's `auto-remove` limit. Only the region's coordinator does
 * this. Each absent host has a replicated record, `absence/NODE`, among its worker's "orders" (administrative state).
 * `AbsenceTracker` decides when the record advances, and this class writes each step:
 * 1. It records how long the host has been absent.
 * 2. At the limit (`isRemoved`), it evicts the host, and the host's machines are hidden.
 * 3. Three days later (`droppedIn`), it deletes ("drops") the host's rows.
 *
 * The host may still be running behind a network partition, so it can revert every step when it returns.
 */
import { PATINA } from "@patina/daemon";
import { AbsenceTracker, type AbsenceRecord, WHOLE_REGION } from "@patina/endpoints";
import type { HostAgent, RouterReports } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";
import { absentHosts, type AbsentWorkerHost } from "./absent-hosts.js";
import { deleteHostRows } from "./removed-host-rows.js";
import { writeRows } from "./write-rows.js";

/** The most hosts that one tick handles. The others wait for the next second. */
const HOSTS_AT_ONCE_MAX = 20;
/** After a failed write, a host is skipped for this long, so that it does not block the others. */
const RETRY_AFTER_MS = 30_000;

export class AutoRemoval {
  readonly #daemon: HostAgent;
  readonly #workers: Workers;
  readonly #routerReports: RouterReports;
  readonly #absenceTracker: AbsenceTracker;
  readonly #lastFailureMsByHost = new Map<string, number>();
  /**
   * When this agent was last in a minority. Absences count only from then on, because an isolated agent cannot tell who
   * is really away.
   */
  #lastIsolatedMs = -Infinity;
  #isWriting = false;

  constructor(daemon: HostAgent, workers: Workers, routerReports: RouterReports) {
    this.#daemon = daemon;
    this.#workers = workers;
    this.#routerReports = routerReports;
    this.#absenceTracker = new AbsenceTracker(daemon.database.cluster.generation);
    // The listener is also called when the isolation ends, so its last call records that end.
    workers.onCutOff(() => (this.#lastIsolatedMs = this.#daemon.now().monotonicMs));
  }

  /** Writes the steps that are due. Call it every second. */
  tick(isCoordinator: () => boolean): void {
    const limitSeconds = this.#daemon.database.orders.of(WHOLE_REGION)["auto-remove"]?.detail;
    if (limitSeconds === undefined || this.#isWriting || !isCoordinator()) return;
    const nowMs = this.#daemon.now().monotonicMs;
    for (const [id, atMs] of this.#lastFailureMsByHost)
      if (nowMs - atMs > RETRY_AFTER_MS) this.#lastFailureMsByHost.delete(id);
    const hosts = absentHosts(this.#daemon, this.#workers, this.#lastIsolatedMs);
    // The absent hosts could be running on the other side of a partition.
    const routersSeeNoPartition = () => this.#routerReports.isUndivided();
    const due = this.#absenceTracker
      .due(hosts, limitSeconds * 1000, nowMs, routersSeeNoPartition)
      .filter(([{ id }]) => !this.#lastFailureMsByHost.has(id));
    this.#isWriting = true;
    void this.#advanceAll(due.slice(0, HOSTS_AT_ONCE_MAX)).finally(() => (this.#isWriting = false));
  }

  async #advanceAll(due: readonly [AbsentWorkerHost, AbsenceRecord][]): Promise<void> {
    for (const [host, record] of due) {
      await this.#advance(host, record).catch((err: unknown) => {
        this.#lastFailureMsByHost.set(host.id, this.#daemon.now().monotonicMs);
        this.#daemon.log.warn({ err, worker: host.worker }, "cannot remove a worker that has stayed away");
      });
    }
  }

  /** Advances the host's absence record to `next`, and carries out the eviction or deletion that this implies. */
  async #advance(host: AbsentWorkerHost, next: AbsenceRecord): Promise<void> {
    const { database, log, events } = this.#daemon;
    const { worker, nodes, record: previous } = host;
    // `droppedIn` gets a new value after each restore of the region, because a restore may bring deleted rows back.
    const isDeletionDue = next.droppedIn !== previous?.droppedIn;
    const leaseDeletions = isDeletionDue ? await deleteHostRows(this.#daemon, this.#workers, host) : [];
    // A host may have had several node ids, and each gets the same record. Nothing is committed until `writeRows`.
    const recordWrites = nodes.map((node) =>
      database.orders.ordering(worker, `absence/${node}`, this.#daemon.now().wallMs, next),
    );
    const evictions = next.isRemoved === true ? nodes.flatMap((node) => database.members.eviction(node) ?? []) : [];
    await writeRows(this.#daemon, [...recordWrites, ...evictions, ...leaseDeletions]);

    const isNewlyRemoved = next.isRemoved !== previous?.isRemoved;
    if (!isNewlyRemoved) return;
    log.info({ worker }, "removed a worker that has stayed away");
    await events.done(PATINA, { action: "remove", subject: worker }, "it stayed away, so its rows are hidden");
  }
}
