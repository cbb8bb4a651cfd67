/**
 * A process that registers machines (a "registrar") keeps renewing a lease at an agent, much like a TTL check in
 * Consul. If it crashes, the lease expires, and its machines count as unhealthy. This class holds the leases that are
 * renewed at this agent, and keeps their rows in the replicated `registrars` table up to date.
 */
import type { RowWrite } from "@patina/base";
import {
  ClusterLeases,
  clusterOfSource,
  type Holders,
  isSchedulerLease,
  NO_WORKER,
  type RegistrarReport,
} from "@patina/endpoints";
import type { HostAgent } from "../machines/host-agent.js";
import { ExpiryExchange } from "./expiry-exchange.js";
import { kubernetesLeaseDeletions, renewKubernetesLease } from "./kubernetes-lease-rows.js";
import { WorkerLeases } from "./worker-leases.js";
import { WriteQueue } from "./write-queue.js";

export class OwnRegistrars {
  readonly #daemon: HostAgent;
  readonly #writeQueue: WriteQueue;
  /** The leases for machines on this worker, held by `patina register` or by a user's scheduler. */
  readonly #workerLeases: WorkerLeases;
  /** The leases for a Kubernetes cluster or namespace. They can move between agents, so they belong to `NO_WORKER`. */
  readonly #kubernetesLeases: ClusterLeases;
  /** Says whether the agent that holds a Kubernetes lease is up, and whether this agent is the coordinator. */
  readonly #holders: Holders;
  /** An agent with a full disk cannot write that a lease has expired, so it tells its peers directly through this. */
  readonly #expiryExchange: ExpiryExchange;

  constructor(daemon: HostAgent, holders: Holders) {
    this.#daemon = daemon;
    this.#holders = holders;
    this.#writeQueue = new WriteQueue(daemon);
    this.#expiryExchange = new ExpiryExchange(daemon);
    this.#workerLeases = new WorkerLeases(daemon, this.#writeQueue);
    this.#kubernetesLeases = new ClusterLeases(daemon.database.owners.self.worker);
  }

  /** Renews a lease. The promise resolves once any resulting change has been written. */
  async renew(leaseName: string, report: RegistrarReport): Promise<void> {
    if (!isKubernetesLease(leaseName)) return this.#workerLeases.renew(leaseName, report);
    return this.#writeQueue.write(() => renewKubernetesLease(this.#daemon, this.#kubernetesLeases, leaseName, report));
  }

  /** Releases a lease, and deletes its row. */
  async forget(leaseName: string, isForced = false): Promise<void> {
    // Unless forced, this throws if the lease has expired and still has machines, because they would become healthy.
    if (isSchedulerLease(leaseName)) return this.#workerLeases.releaseSchedulerLease(leaseName, isForced);
    // Stop the lease's timer. This does nothing for a Kubernetes lease, whose timer ends once its row is gone.
    this.#workerLeases.inMemory.forget(leaseName);
    return this.#writeQueue.write(() => this.#rowDeletions(leaseName));
  }

  #rowDeletions(leaseName: string): RowWrite[] {
    const { registrars, owners } = this.#daemon.database;
    if (isKubernetesLease(leaseName)) return kubernetesLeaseDeletions(registrars, leaseName);
    return [registrars.forgetting(owners.self.worker, leaseName)];
  }

  /**
   * Ages the leases, and writes any expiries. Call it every second. Returns, by node id, the names of the leases that
   * have expired although their agent could not write that.
   */
  tick(): ReadonlyMap<string, readonly string[]> {
    const { database } = this.#daemon;
    this.#workerLeases.inMemory.tick(database.refusesWrites);
    this.#kubernetesLeases.tick(database.registrars.of(NO_WORKER), this.#holders);
    if (!database.refusesWrites) this.#writeChanges();
    return this.#expiryExchange.exchange(this.#workerLeases.unwrittenExpiries());
  }

  #writeChanges(): void {
    const dueWrites = (): RowWrite[] => {
      const kubernetesWrites = this.#dueKubernetesWrites();
      return [...this.#workerLeases.dueWrites(), ...kubernetesWrites];
    };
    if (dueWrites().length === 0) return;
    this.#writeQueue
      .write(dueWrites)
      .catch((err: unknown) => this.#daemon.log.debug({ err }, "cannot record the state of a registrar yet"));
  }

  #dueKubernetesWrites(): RowWrite[] {
    // An agent that has not caught up must not expire a lease, which may long since have moved to another agent.
    if (!this.#daemon.hasSynced) return [];
    // Registrars stop renewing while this agent's disk rejects writes, so afterwards they get one lease period to
    // resume. `#workerLeases` times that grace period for both kinds of lease.
    const isInGracePeriod = !this.#workerLeases.inMemory.mayWriteLapses;
    if (isInGracePeriod) return [];
    const { registrars } = this.#daemon.database;
    const changes = this.#kubernetesLeases.due(registrars.of(NO_WORKER), this.#holders, this.#daemon.now().wallMs);
    return changes.map((lease) => registrars.writing(NO_WORKER, lease));
  }
}

function isKubernetesLease(leaseName: string): boolean {
  return clusterOfSource(leaseName) !== undefined;
}
