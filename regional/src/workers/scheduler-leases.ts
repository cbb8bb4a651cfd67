/**
 * A user's own scheduler can renew a lease at a worker, much like a TTL check in Consul. The lease covers the machines
 * whose ids begin with its prefix, which count as unhealthy while the lease is expired ("lapsed"). This class enforces
 * two rules for such leases:
 *
 * - Users choose the names (`source`) freely, so the number of leases per worker is limited.
 * - Releasing an expired lease would send traffic to its remaining machines again, so that has to be forced.
 */
import { AppError } from "@patina/base";
import {
  isSchedulerLease,
  type RegistrarLeases,
  type RegistrarState,
  rowPrefix,
  SCHEDULER_LEASES_MAX,
} from "@patina/endpoints";
import { shellWord } from "@patina/health";
import type { HostAgent } from "../machines/host-agent.js";
import { workersHavingMachines } from "./worker-rows.js";
import { writeRows } from "./write-rows.js";

export class SchedulerLeases {
  readonly #daemon: HostAgent;
  /** The state in memory of all of this worker's leases. */
  readonly #workerLeases: RegistrarLeases;

  constructor(daemon: HostAgent, workerLeases: RegistrarLeases) {
    this.#daemon = daemon;
    this.#workerLeases = workerLeases;
  }

  /** Whether renewing `source` would add a scheduler's lease. */
  isNew(source: string): boolean {
    return isSchedulerLease(source) && !this.#workerLeases.schedulers(this.#storedLeases()).includes(source);
  }

  /**
   * At the limit of scheduler leases, releases an expired lease that covers no rows. Throws `too-many` if there is
   * none.
   */
  async makeRoomOrThrow(): Promise<void> {
    const stored = this.#storedLeases();
    const names = this.#workerLeases.schedulers(stored);
    if (names.length < SCHEDULER_LEASES_MAX) return;
    const unused = stored.find(
      ({ source, isLapsed }) => isLapsed && isSchedulerLease(source) && !this.#coversRows(source),
    );
    if (unused !== undefined) return this.release(unused.source, { isForced: false });
    const { worker } = this.#daemon.database.owners.self;
    throw new AppError(
      "too-many",
      `the worker ${worker} already has ${SCHEDULER_LEASES_MAX} leases of schedulers: ${names.sort().join(", ")}`,
      {
        hint: `Reuse one of these names, or release a lease with \`patina workers release ${shellWord(worker)} LEASE\`.`,
      },
    );
  }

  async release(source: string, { isForced }: { readonly isForced: boolean }): Promise<void> {
    const { registrars, owners } = this.#daemon.database;
    const { worker } = owners.self;
    const isExpired = this.#storedLeases().some((it) => it.source === source && it.isLapsed);
    if (isExpired && !isForced && this.#coversRows(source)) {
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

  #storedLeases(): RegistrarState[] {
    const { registrars, owners } = this.#daemon.database;
    return registrars.of(owners.self.worker);
  }
}
