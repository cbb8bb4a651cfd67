/**
 * Removes hosts that stay away for longer than the region's `auto-remove` limit. The coordinator writes the steps, and
 * a replicated record tracks the progress:
 *
 * 1. At first, the record only says how long the host has been absent.
 * 2. At the limit, `isRemoved` is set. The host is evicted, and its machines are hidden.
 * 3. Three days later, the host's rows and leases are deleted. `droppedIn` records the generation at that time.
 *
 * The host may still be running behind a network partition, so it can revert every step when it returns.
 */
import type { RowWrite } from "@patina/base";
import { PATINA } from "@patina/daemon";
import {
  absenceOf,
  type AbsenceRecord,
  AbsenceTracker,
  type AbsentHost,
  removedNodes,
  WHOLE_REGION,
} from "@patina/endpoints";
import type { HostAgent, RouterReports } from "../machines/host-agent.ts";
import type { WorkerLiveness } from "../machines/worker-liveness.ts";
import { splitIntoBatches, writeRows } from "./write-rows.ts";

/** The most hosts that one tick handles. The others wait for the next second. */
const HOSTS_AT_ONCE_MAX = 20;
/** After a failed write, a host is skipped for this long, so that it does not block the others. */
const RETRY_AFTER_MS = 30_000;

interface AbsentWorkerHost extends AbsentHost {
  readonly worker: string;
  /** All node ids that the host has had. */
  readonly nodes: readonly string[];
}

type Step = [host: AbsentWorkerHost, nextRecord: AbsenceRecord];

export class AutoRemoval {
  readonly #daemon: HostAgent;
  readonly #workers: WorkerLiveness;
  readonly #routerReports: RouterReports;
  readonly #absenceTracker: AbsenceTracker;
  readonly #lastFailureMsByHost = new Map<string, number>();
  /**
   * When this agent was last isolated, meaning that it reached less than half of its region. An isolated agent cannot
   * tell which hosts are really away, so absences count only from this time.
   */
  #lastIsolatedMs = -Infinity;
  #isWriting = false;

  constructor(daemon: HostAgent, workers: WorkerLiveness, routerReports: RouterReports) {
    this.#daemon = daemon;
    this.#workers = workers;
    this.#routerReports = routerReports;
    this.#absenceTracker = new AbsenceTracker(daemon.database.cluster.generation);
    // The last change during an isolation is its end.
    workers.onIsolationChanged((before) => {
      if (before.cutOffSinceMs !== undefined) this.#lastIsolatedMs = this.#daemon.now().monotonicMs;
    });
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
    const hosts = this.#absentHosts();
    // The absent hosts could be running on the other side of a partition, so the tracker consults the routers.
    const routersSeeNoPartition = () => this.#routerReports.isUndivided();
    return this.#absenceTracker
      .recordsToWrite(hosts, limitMs, nowMs, routersSeeNoPartition)
      .filter(([host]) => !this.#lastFailureMsByHost.has(host.id))
      .slice(0, HOSTS_AT_ONCE_MAX);
  }

  async #writeSteps(steps: readonly Step[]): Promise<void> {
    for (const [host, nextRecord] of steps) {
      await this.#writeStep(host, nextRecord).catch((err: unknown) => {
        this.#lastFailureMsByHost.set(host.id, this.#daemon.now().monotonicMs);
        this.#daemon.log.warn({ err, worker: host.worker }, "cannot remove a worker that has stayed away");
      });
    }
  }

  /** Lists the candidates for a removal. A host is absent if this agent has lost contact with all its node ids. */
  #absentHosts(): AbsentWorkerHost[] {
    const { database } = this.#daemon;
    const hosts: AbsentWorkerHost[] = [];
    for (const worker of this.#workers.withAbsentHosts) {
      const orders = database.orders.of(worker);
      // If a host was renamed, its old name has no hosts, and is never removed: the machines may still be running.
      for (const { nodes } of database.workerRows.hosts(worker)) {
        const lostContacts = nodes.flatMap((node) => this.#workers.absenceOf(node) ?? []);
        if (lostContacts.length < nodes.length) continue;
        // A drained worker is exempt, because a repair may take days.
        if (orders.drain !== undefined) continue;
        const isRemovedByOperator = nodes.every((node) => removedNodes(orders).includes(node));
        if (isRemovedByOperator) continue;

        const sinceMs = Math.max(this.#lastIsolatedMs, ...lostContacts.map((it) => it.sinceMs));
        const isDeparted = lostContacts.every(({ isRecorded }) => isRecorded);
        // The removal's progress is stored as the same record under each id. If any id lacks it, the host has no
        // record.
        const records = nodes.map((node) => absenceOf(orders, node));
        const record = records.includes(undefined) ? undefined : records[0];
        hosts.push({ id: nodes.join(), worker, nodes, sinceMs, isDeparted, record });
      }
    }
    return hosts;
  }

  async #writeStep(host: AbsentWorkerHost, next: AbsenceRecord): Promise<void> {
    const { database, log, events } = this.#daemon;
    const { worker, nodes, record } = host;
    // A restore from a backup may bring the rows back. It also starts a new generation, so they are deleted again.
    const isDeletionDue = next.droppedIn !== record?.droppedIn;
    const leaseDeletions = isDeletionDue ? await this.#deleteRows(host) : [];
    const records = nodes.map((node) =>
      database.orders.buildWrite(worker, `absence/${node}`, this.#daemon.now().wallMs, next),
    );
    const evictions = next.isRemoved === true ? nodes.flatMap((node) => database.members.eviction(node) ?? []) : [];
    await writeRows(this.#daemon, [...records, ...evictions, ...leaseDeletions]);

    const isNewlyRemoved = next.isRemoved !== record?.isRemoved;
    if (!isNewlyRemoved) return;
    log.info({ worker }, "removed a worker that has stayed away");
    await events.recordDone(PATINA, { action: "remove", subject: worker }, "it stayed away, so its rows are hidden");
  }

  /**
   * Deletes the host's rows, but not those of other hosts with its name. Returns the deletions of its leases, which the
   * caller commits with its own record.
   */
  async #deleteRows(host: AbsentWorkerHost): Promise<RowWrite[]> {
    const { database, log, events } = this.#daemon;
    const { nodes, worker } = host;
    const rowsOfName = database.workerRows.of(worker);
    const orders = database.orders.of(worker);
    const isThisHost = (node: string): boolean => nodes.includes(node);
    const hadRowsDeleted = (node: string): boolean => absenceOf(orders, node)?.droppedIn !== undefined;
    // Another host is gone if an operator has removed it, or if its automatic removal has already deleted its rows.
    const isGone = (node: string): boolean =>
      isThisHost(node) || removedNodes(orders).includes(node) || hadRowsDeleted(node);
    // If iad-1 wrote a row for the worker iad-2, and two hosts have had that name, the row may be meant for either. It
    // is deleted only when both are gone.
    const rows = rowsOfName.filter(({ claimants }) => claimants.some(isThisHost) && claimants.every(isGone));

    for (const batch of splitIntoBatches(rows))
      await writeRows(this.#daemon, database.droppedRows.buildDropWrites(worker, batch));
    if (rows.length > 0) {
      log.info({ worker, rows: rows.length }, "dropped the rows of a worker that has stayed away");
      const detail = `${rows.length} rows; it stayed away`;
      await events.recordDone(PATINA, { action: "delete", subject: `rows of ${worker}` }, detail);
    }

    // Leases belong to the name rather than to one host, so they stay while another host has rows or is up.
    const isNameStillUsed = rows.length < rowsOfName.length || !this.#workers.down.has(worker);
    if (isNameStillUsed) return [];
    const leases = database.registrars.of(worker);
    return leases.map(({ source }) => database.registrars.buildDeletion(worker, source));
  }
}
