/**
 * Manages the leases that are renewed at this agent: those of this worker's registrars, of users' schedulers, and of
 * Kubernetes registrars. A lease's name is its `source`. Routine renewals stay in memory. The lease's replicated row is
 * written only when the lease begins, expires or resumes, or when a renewal brings a different report.
 */
import { AppError, type RowWrite } from "@patina/base";
import {
  clusterOfSource,
  type Holders,
  isSchedulerLease,
  KubernetesLeases,
  NO_WORKER,
  RegistrarLeases,
  type RegistrarReport,
  type RegistrarState,
  rowPrefix,
  SCHEDULER_LEASES_MAX,
  SourceReads,
  UnwrittenLapses,
} from "@patina/endpoints";
import { shellWord } from "@patina/health";
import { bootId } from "@patina/system";
import type { HostAgent } from "../machines/host-agent.ts";
import { workersHavingMachines } from "./worker-rows.ts";
import { writeRows } from "./write-rows.ts";

/** The most Kubernetes leases in a region. They are limited because every agent reads them all each second. */
const CLUSTERS_MAX = 256;

export class OwnRegistrars {
  readonly sourceReads = new SourceReads();
  readonly #daemon: HostAgent;
  /** The leases for machines on this worker, held by `patina register` or by a user's scheduler. */
  readonly #workerLeases: RegistrarLeases;
  /** The leases for Kubernetes clusters and namespaces. They can move between agents, so their rows use `NO_WORKER`. */
  readonly #kubernetesLeases: KubernetesLeases;
  readonly #holders: Holders;
  readonly #unwrittenLapses = new UnwrittenLapses();
  #lastTask: Promise<void> = Promise.resolve();

  constructor(daemon: HostAgent, holders: Holders) {
    this.#daemon = daemon;
    this.#holders = holders;
    // The boot id changes when the host reboots. A saved lease therefore survives an agent restart, but not a reboot.
    this.#workerLeases = new RegistrarLeases(bootId() ?? "", this.#savedLeases());
    this.#kubernetesLeases = new KubernetesLeases(daemon.database.owners.self.worker);
  }

  /** The promise resolves once any resulting change has been written. */
  async renew(source: string, report: RegistrarReport): Promise<void> {
    if (!isSchedulerLease(source)) this.sourceReads.note(source);
    if (!isKubernetesLease(source)) return this.#renewWorkerLease(source, report);
    return this.#enqueueWrite(() => this.#renewKubernetesLease(source, report));
  }

  /** Creates or renews a lease in two steps: at once in memory, and then in the table when the write queue is free. */
  async #renewWorkerLease(source: string, report: RegistrarReport): Promise<void> {
    // Step 1. Renew in memory, so that the lease cannot expire while step 2 waits in the queue. A scheduler's new lease
    // skips this step, because the limit on schedulers' leases has to be checked first.
    if (!this.#isNewSchedulerLease(source)) this.#workerLeases.renew(source, report);

    return this.#enqueue(async () => {
      // Step 2. Earlier tasks in the queue may have created or released this lease, so check and renew again.
      const isNewSchedulerLease = this.#isNewSchedulerLease(source);
      if (isNewSchedulerLease) await this.#makeRoomForScheduler();
      this.#workerLeases.renew(source, report);
      // Write only this lease, so that another lease's pending write cannot make the renewal fail.
      const changes = this.#leasesDueForWriting().filter((lease) => lease.source === source);
      await writeRows(this.#daemon, this.#toWrites(changes)).catch((thrown: unknown) => {
        if (isNewSchedulerLease) this.#workerLeases.forget(source); // A lease that was never stored is not granted.
        throw thrown;
      });
    });
  }

  #isNewSchedulerLease(source: string): boolean {
    return isSchedulerLease(source) && !this.#workerLeases.schedulers(this.#savedLeases()).includes(source);
  }

  /**
   * Users choose the names of schedulers' leases freely, so their number is limited. At the limit, this releases an
   * expired lease that covers no rows. Throws `too-many` if there is none.
   */
  async #makeRoomForScheduler(): Promise<void> {
    const stored = this.#savedLeases();
    const names = this.#workerLeases.schedulers(stored);
    if (names.length < SCHEDULER_LEASES_MAX) return;
    const unused = stored.find(
      ({ source, isLapsed }) => isLapsed && isSchedulerLease(source) && !this.#coversRows(source),
    );
    if (unused !== undefined) return this.#releaseSchedulerLease(unused.source, { isForced: false });
    const { worker } = this.#daemon.database.owners.self;
    throw new AppError(
      "too-many",
      `the worker ${worker} already has ${SCHEDULER_LEASES_MAX} leases of schedulers: ${names.sort().join(", ")}`,
      {
        hint: `Reuse one of these names, or release a lease with \`patina workers release ${shellWord(worker)} LEASE\`.`,
      },
    );
  }

  /** Renews the lease in memory, and returns the writes that this requires, if any. */
  #renewKubernetesLease(source: string, report: RegistrarReport): RowWrite[] {
    const { registrars } = this.#daemon.database;
    const stored = registrars.of(NO_WORKER);
    if (stored.length >= CLUSTERS_MAX && !stored.some((it) => it.source === source))
      throw new AppError("too-many", `this region has the registrars of ${CLUSTERS_MAX} clusters or namespaces`, {
        hint: "Remove one with `patina register --kubernetes NAME --leave`.",
      });
    return this.#kubernetesLeases.renew(source, report, stored).map((state) => registrars.buildWrite(NO_WORKER, state));
  }

  isExpired(source: string): boolean {
    const { registrars, owners } = this.#daemon.database;
    const stored = registrars.of(isKubernetesLease(source) ? NO_WORKER : owners.self.worker);
    return stored.some((it) => it.source === source && it.isLapsed);
  }

  /** Stops tracking the lease, and deletes its row. */
  async release(source: string, isForced = false): Promise<void> {
    if (isSchedulerLease(source)) return this.#enqueue(async () => this.#releaseSchedulerLease(source, { isForced }));
    // Stop a worker lease's timer. The call does nothing for a Kubernetes lease, whose timer ends once its row is gone.
    this.#workerLeases.forget(source);
    this.sourceReads.forget(source);
    return this.#enqueueWrite(() => this.#rowDeletions(source));
  }

  #rowDeletions(source: string): RowWrite[] {
    const { registrars, owners } = this.#daemon.database;
    if (!isKubernetesLease(source)) return [registrars.buildDeletion(owners.self.worker, source)];
    // A whole cluster's machines include those of its namespaces, so the namespaces' leases are deleted too.
    const namespaceLeases = registrars.of(NO_WORKER).filter((it) => it.source.startsWith(`${source}:`));
    return [source, ...namespaceLeases.map((it) => it.source)].map((each) => registrars.buildDeletion(NO_WORKER, each));
  }

  /** Releasing an expired lease would send traffic to its remaining machines again, so that has to be forced. */
  async #releaseSchedulerLease(source: string, { isForced }: { readonly isForced: boolean }): Promise<void> {
    const { registrars, owners } = this.#daemon.database;
    const { worker } = owners.self;
    if (this.isExpired(source) && !isForced && this.#coversRows(source)) {
      throw new AppError(
        "lease-in-use",
        `the lease ${source} has expired, and releasing it would make its machines count as healthy again`,
        {
          hint: `Delete the rows whose ids begin with ${rowPrefix(worker, source)} first. If those machines still run, add --force, or force=true in the API.`,
        },
      );
    }
    await writeRows(this.#daemon, [registrars.buildDeletion(worker, source)]);
    this.#workerLeases.forget(source);
  }

  #coversRows(source: string): boolean {
    const { database } = this.#daemon;
    const { worker } = database.owners.self;
    return workersHavingMachines(database, [worker], rowPrefix(worker, source)).length > 0;
  }

  /**
   * Ages the leases, and writes any expiries. Call it every second. Returns the expiries that this agent or its peers
   * could not write, as lease names by node id.
   */
  tick(): ReadonlyMap<string, readonly string[]> {
    const { database, nodeId } = this.#daemon;
    this.sourceReads.tick();
    if (this.#daemon.replica.may("expire-leases")) {
      this.#workerLeases.tick(database.refusesWrites);
      this.#kubernetesLeases.tick(database.registrars.of(NO_WORKER), this.#holders);
    }
    if (!database.refusesWrites) this.#writeChanges();
    const expiries = this.#exchangeExpiries();
    // A starting agent's writes wait for its peers, but its lookups do not. On an unwritable disk, registrars may be
    // unable to renew, so there the exchange decides, with its safeguard against hiding the whole region.
    const lost = database.refusesWrites ? [] : this.#workerLeases.lostInReboot(this.#savedLeases());
    return lost.length === 0 ? expiries : new Map(expiries).set(nodeId, [...(expiries.get(nodeId) ?? []), ...lost]);
  }

  /**
   * An agent with a full disk cannot write an expiry, so it tells its peers directly. Sends this agent's report, and
   * returns each node's leases that count as expired.
   */
  #exchangeExpiries(): ReadonlyMap<string, readonly string[]> {
    const { lapses, nodeId } = this.#daemon;
    const ownReport = this.#workerLeases.unwrittenLapseMask(this.#savedLeases());
    lapses.own = ownReport;
    const masksByNode = new Map(lapses.heard);
    if (ownReport.leases !== 0) masksByNode.set(nodeId, ownReport.leases);
    return this.#unwrittenLapses.tick(masksByNode, new Set([...lapses.asked, nodeId]));
  }

  #writeChanges(): void {
    const dueWrites = (): RowWrite[] => {
      const kubernetesWrites = this.#dueKubernetesWrites();
      return [...this.#toWrites(this.#leasesDueForWriting()), ...kubernetesWrites];
    };
    if (dueWrites().length === 0) return;
    this.#enqueueWrite(dueWrites).catch((err: unknown) =>
      this.#daemon.log.debug({ err }, "cannot record the state of a registrar yet"),
    );
  }

  #dueKubernetesWrites(): RowWrite[] {
    // An agent that has not caught up must not expire a lease, which may long since have moved to another agent.
    if (!this.#daemon.replica.may("update-records")) return [];
    // Registrars stop renewing while this agent's disk rejects writes. Once the disk recovers, they get one lease
    // period to resume before any expiry is written. `#workerLeases` times that grace period for Kubernetes leases too.
    const isInGracePeriod = !this.#workerLeases.mayWriteLapses;
    if (isInGracePeriod) return [];
    const { registrars } = this.#daemon.database;
    const changes = this.#kubernetesLeases.statesToWrite(
      registrars.of(NO_WORKER),
      this.#holders,
      this.#daemon.now().wallMs,
    );
    return changes.map((lease) => registrars.buildWrite(NO_WORKER, lease));
  }

  #leasesDueForWriting(): readonly RegistrarState[] {
    return this.#workerLeases.statesToWrite(this.#savedLeases());
  }

  #savedLeases(): RegistrarState[] {
    const { registrars, owners } = this.#daemon.database;
    return registrars.of(owners.self.worker);
  }

  #toWrites(leases: readonly RegistrarState[]): RowWrite[] {
    const { registrars, owners } = this.#daemon.database;
    return leases.map((lease) => registrars.buildWrite(owners.self.worker, lease));
  }

  /** Computes the rows when their turn comes, and writes them. */
  async #enqueueWrite(computeRows: () => readonly RowWrite[]): Promise<void> {
    return this.#enqueue(async () => writeRows(this.#daemon, computeRows()));
  }

  /** Runs the tasks one at a time, so that each write is computed from the result of the previous one. */
  async #enqueue(task: () => Promise<void>): Promise<void> {
    const done = this.#lastTask.then(task);
    this.#lastTask = done.catch(() => undefined); // The caller gets the error.
    await done;
  }
}

function isKubernetesLease(source: string): boolean {
  return clusterOfSource(source) !== undefined;
}
