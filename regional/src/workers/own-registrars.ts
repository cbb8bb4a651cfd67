/**
 * A process that registers machines keeps renewing a lease at an agent, much like a TTL check in Consul. If it crashes,
 * the lease expires ("lapses"), and its machines count as unhealthy. This class holds the leases renewed at this agent:
 *
 * - A worker lease is renewed by `patina register` (a "registrar") or by a scheduler, and is stored under this worker.
 * - A Kubernetes lease covers a cluster or a namespace. It can move between agents, and is stored under `NO_WORKER`.
 *
 * A lease's name is called its `source`. Routine renewals stay in memory. The agent writes a replicated row only when a
 * lease begins, expires or resumes, or when the report that comes with a renewal changes. `registrars.writing` and
 * `registrars.forgetting` build the writes that store and delete such a row.
 */
import type { RowWrite } from "@patina/base";
import {
  ClusterLeases,
  clusterOfSource,
  type Holders,
  isSchedulerLease,
  NO_WORKER,
  RegistrarLeases,
  type RegistrarReport,
  type RegistrarState,
} from "@patina/endpoints";
import { bootId } from "@patina/system";
import type { HostAgent } from "../machines/host-agent.js";
import { ExpiryExchange } from "./expiry-exchange.js";
import { kubernetesLeaseDeletions, renewKubernetesLease } from "./kubernetes-lease-rows.js";
import { SchedulerLeases } from "./scheduler-leases.js";
import { writeRows } from "./write-rows.js";

export class OwnRegistrars {
  readonly #daemon: HostAgent;
  readonly #workerLeases: RegistrarLeases;
  /** The extra rules for those worker leases that belong to schedulers, such as the limit on their number. */
  readonly #schedulerRules: SchedulerLeases;
  /** Tells peers of the expiries that this agent could not write, and collects theirs. */
  readonly #expiryExchange: ExpiryExchange;
  readonly #kubernetesLeases: ClusterLeases;
  /** Says whether the agent that holds a Kubernetes lease is up, and whether this agent is the coordinator. */
  readonly #holders: Holders;
  #writeQueue: Promise<void> = Promise.resolve();

  constructor(daemon: HostAgent, holders: Holders) {
    this.#daemon = daemon;
    this.#holders = holders;
    this.#expiryExchange = new ExpiryExchange(daemon);
    this.#workerLeases = new RegistrarLeases(bootId() ?? "", this.#storedWorkerLeases());
    this.#schedulerRules = new SchedulerLeases(daemon, this.#workerLeases);
    this.#kubernetesLeases = new ClusterLeases(daemon.database.owners.self.worker);
  }

  /** Renews a lease. The promise resolves once any resulting change has been written. */
  async renew(source: string, report: RegistrarReport): Promise<void> {
    if (!isKubernetesLease(source)) return this.#renewWorkerLease(source, report);
    return this.#enqueueRows(() => renewKubernetesLease(this.#daemon, this.#kubernetesLeases, source, report));
  }

  async #renewWorkerLease(source: string, report: RegistrarReport): Promise<void> {
    // Renew in memory at once, so that this lease does not expire while it is queued behind another's slow write.
    const needsLimitCheckFirst = this.#schedulerRules.isNew(source);
    if (!needsLimitCheckFirst) this.#workerLeases.renew(source, report);
    return this.#enqueue(() => this.#admitAndStoreWorkerLease(source, report));
  }

  /** A scheduler's new lease begins only here, and only if there is room for it and its row can be written. */
  async #admitAndStoreWorkerLease(source: string, report: RegistrarReport): Promise<void> {
    const isNewSchedulerLease = this.#schedulerRules.isNew(source); // This may have changed in the queue.
    if (isNewSchedulerLease) await this.#schedulerRules.makeRoom();
    this.#workerLeases.renew(source, report); // For any other lease, this second renewal does no harm.
    await writeRows(this.#daemon, this.#dueWritesOfLease(source)).catch((thrown: unknown) => {
      if (isNewSchedulerLease) this.#workerLeases.forget(source);
      throw thrown;
    });
  }

  /** A renewal writes only its own lease, so that another lease's pending write cannot make it fail. */
  #dueWritesOfLease(source: string): RowWrite[] {
    const { registrars, owners } = this.#daemon.database;
    const due = this.#workerLeases.due(this.#storedWorkerLeases()).filter((state) => state.source === source);
    return due.map((state) => registrars.writing(owners.self.worker, state));
  }

  /**
   * Releases a lease. Unless `isForced`, it throws for a scheduler's expired lease that still covers rows, because
   * those machines would become healthy again.
   */
  async forget(source: string, isForced = false): Promise<void> {
    const { registrars, owners } = this.#daemon.database;
    if (isSchedulerLease(source)) return this.#enqueue(async () => this.#schedulerRules.release(source, { isForced }));
    this.#workerLeases.forget(source);
    if (isKubernetesLease(source)) return this.#enqueueRows(() => kubernetesLeaseDeletions(registrars, source));
    return this.#enqueueRows(() => [registrars.forgetting(owners.self.worker, source)]);
  }

  /**
   * Ages the leases, and writes any expiries. Call it every second. Returns, by node, the leases that count as expired
   * although their agent could not write the expiry.
   */
  tick(): ReadonlyMap<string, readonly string[]> {
    const { database } = this.#daemon;
    this.#workerLeases.tick(database.refusesWrites);
    this.#kubernetesLeases.tick(database.registrars.of(NO_WORKER), this.#holders);
    if (!database.refusesWrites) this.#writeDue();
    return this.#expiryExchange.exchange(this.#workerLeases.unwritten(this.#storedWorkerLeases()));
  }

  #writeDue(): void {
    if (this.#dueWrites().length === 0) return;
    this.#enqueueRows(() => this.#dueWrites()).catch((err: unknown) =>
      this.#daemon.log.debug({ err }, "cannot record the state of a registrar yet"),
    );
  }

  /** The writes that bring the leases' rows up to date with their state in memory. */
  #dueWrites(): RowWrite[] {
    const { registrars, owners } = this.#daemon.database;
    const { worker } = owners.self;
    // An agent that has not caught up must not expire a Kubernetes lease, which may long since have moved to another
    // agent. `mayWriteLapses` is false for one lease period after a disk failure, so that registrars can renew first.
    const kubernetesStates =
      this.#daemon.hasSynced && this.#workerLeases.mayWriteLapses
        ? this.#kubernetesLeases.due(registrars.of(NO_WORKER), this.#holders, this.#daemon.now().wallMs)
        : [];
    return [
      ...this.#workerLeases.due(registrars.of(worker)).map((state) => registrars.writing(worker, state)),
      ...kubernetesStates.map((state) => registrars.writing(NO_WORKER, state)),
    ];
  }

  #storedWorkerLeases(): RegistrarState[] {
    const { registrars, owners } = this.#daemon.database;
    return registrars.of(owners.self.worker);
  }

  async #enqueueRows(decide: () => readonly RowWrite[]): Promise<void> {
    return this.#enqueue(async () => writeRows(this.#daemon, decide()));
  }

  /** Runs writes one at a time, so that each is computed from the result of the previous one. */
  async #enqueue(write: () => Promise<void>): Promise<void> {
    const written = this.#writeQueue.then(write);
    this.#writeQueue = written.catch(() => undefined); // The caller gets the error.
    await written;
  }
}

function isKubernetesLease(source: string): boolean {
  return clusterOfSource(source) !== undefined;
}
