/**
 * Manages the leases that are renewed at this agent, and keeps their rows in the replicated `registrars` table up to
 * date. A process that registers machines (a "registrar") keeps renewing a lease, much like a TTL check in Consul. If
 * the registrar crashes, the lease expires, and the registrar's machines count as unhealthy.
 */
import type { RowWrite } from "@patina/base";
import {
  KubernetesLeases,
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
  /** The leases for Kubernetes clusters and namespaces. They can move between agents, so their rows use `NO_WORKER`. */
  readonly #kubernetesLeases: KubernetesLeases;
  /** Says whether the agent that holds a Kubernetes lease is up, and whether this agent is the coordinator. */
  readonly #holders: Holders;
  /** Tells the peers directly about the expiries that this agent cannot write, for example on a full disk. */
  readonly #expiryExchange: ExpiryExchange;

  constructor(daemon: HostAgent, holders: Holders) {
    this.#daemon = daemon;
    this.#holders = holders;
    this.#writeQueue = new WriteQueue(daemon);
    this.#expiryExchange = new ExpiryExchange(daemon);
    this.#workerLeases = new WorkerLeases(daemon, this.#writeQueue);
    this.#kubernetesLeases = new KubernetesLeases(daemon.database.owners.self.worker);
  }

  /** The promise resolves once any resulting change has been written. */
  async renew(leaseName: string, report: RegistrarReport): Promise<void> {
    if (!isKubernetesLease(leaseName)) return this.#workerLeases.renew(leaseName, report);
    return this.#writeQueue.write(() => renewKubernetesLease(this.#daemon, this.#kubernetesLeases, leaseName, report));
  }

  isExpired(leaseName: string): boolean {
    const { registrars, owners } = this.#daemon.database;
    const stored = registrars.of(isKubernetesLease(leaseName) ? NO_WORKER : owners.self.worker);
    return stored.some(({ source, isLapsed }) => source === leaseName && isLapsed);
  }

  /** Stops tracking the lease, and deletes its row. */
  async release(leaseName: string, isForced = false): Promise<void> {
    // Releasing an expired lease would make its remaining machines healthy again. For a scheduler's lease, that throws
    // unless `isForced` is set.
    if (isSchedulerLease(leaseName)) return this.#workerLeases.releaseSchedulerLease(leaseName, isForced);
    // Stop a worker lease's timer. The call does nothing for a Kubernetes lease, whose timer ends once its row is gone.
    this.#workerLeases.inMemory.forget(leaseName);
    return this.#writeQueue.write(() => this.#rowDeletions(leaseName));
  }

  #rowDeletions(leaseName: string): RowWrite[] {
    const { registrars, owners } = this.#daemon.database;
    if (isKubernetesLease(leaseName)) return kubernetesLeaseDeletions(registrars, leaseName);
    return [registrars.buildDeletion(owners.self.worker, leaseName)];
  }

  /**
   * Ages the leases, and writes any expiries. Call it every second. Returns the expiries that this agent or its peers
   * could not write, as lease names by node id.
   */
  tick(): ReadonlyMap<string, readonly string[]> {
    const { database, nodeId } = this.#daemon;
    if (this.#daemon.replica.may("expire-leases")) {
      this.#workerLeases.inMemory.tick(database.refusesWrites);
      this.#kubernetesLeases.tick(database.registrars.of(NO_WORKER), this.#holders);
    }
    if (!database.refusesWrites) this.#writeChanges();
    const expiries = this.#expiryExchange.exchange(this.#workerLeases.unwrittenExpiries());
    // A starting agent's writes wait for its peers, but its lookups do not. On an unwritable disk, registrars may be
    // unable to renew, so there the exchange decides, with its safeguard against hiding the whole region.
    const lost = database.refusesWrites ? [] : this.#workerLeases.lostInReboot();
    return lost.length === 0 ? expiries : new Map(expiries).set(nodeId, [...(expiries.get(nodeId) ?? []), ...lost]);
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
    if (!this.#daemon.replica.may("update-records")) return [];
    // Registrars stop renewing while this agent's disk rejects writes. Once the disk recovers, they get one lease
    // period to resume before any expiry is written. `#workerLeases` times that grace period for Kubernetes leases too.
    const isInGracePeriod = !this.#workerLeases.inMemory.mayWriteLapses;
    if (isInGracePeriod) return [];
    const { registrars } = this.#daemon.database;
    const changes = this.#kubernetesLeases.statesToWrite(
      registrars.of(NO_WORKER),
      this.#holders,
      this.#daemon.now().wallMs,
    );
    return changes.map((lease) => registrars.buildWrite(NO_WORKER, lease));
  }
}

function isKubernetesLease(leaseName: string): boolean {
  return clusterOfSource(leaseName) !== undefined;
}
