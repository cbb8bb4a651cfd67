/**
 * The leases (like TTL checks in Consul) that `patina register` and users' schedulers hold on this worker. A lease's
 * name is its `source`. Routine renewals stay in memory. A row of the replicated `registrars` table is written only
 * when a lease begins, expires or resumes, or when the report that comes with a renewal changes.
 */
import type { RowWrite } from "@patina/base";
import { RegistrarLeases, type RegistrarReport, type RegistrarState } from "@patina/endpoints";
import { bootId } from "@patina/system";
import type { HostAgent } from "../machines/host-agent.js";
import { SchedulerLeases } from "./scheduler-leases.js";
import type { WriteQueue } from "./write-queue.js";
import { writeRows } from "./write-rows.js";

export class WorkerLeases {
  readonly #daemon: HostAgent;
  readonly #queue: WriteQueue;
  readonly inMemory: RegistrarLeases;
  /** Limits the number of schedulers' leases, whose names users choose freely. */
  readonly #schedulerRules: SchedulerLeases;

  constructor(daemon: HostAgent, queue: WriteQueue) {
    this.#daemon = daemon;
    this.#queue = queue;
    // The host's boot id lets a saved lease survive a restart of the agent, but not a reboot.
    this.inMemory = new RegistrarLeases(bootId() ?? "", this.#savedLeases());
    this.#schedulerRules = new SchedulerLeases(daemon, this.inMemory);
  }

  /** Creates or renews a lease in two steps: at once in memory, and then in the table when the write queue is free. */
  async renew(source: string, report: RegistrarReport): Promise<void> {
    // Step 1 keeps the lease from expiring during the wait. A new lease of a scheduler skips this step, because it has
    // yet to be checked against the limit.
    if (!this.#schedulerRules.isNew(source)) this.inMemory.renew(source, report);

    return this.#queue.run(async () => {
      // Step 2 checks and renews again, because earlier tasks in the queue may have created or released this lease.
      const isNewSchedulerLease = this.#schedulerRules.isNew(source);
      if (isNewSchedulerLease) await this.#schedulerRules.makeRoom(); // Throws if there is none.
      this.inMemory.renew(source, report);
      // Write only this lease, so that another lease's pending write cannot make the renewal fail.
      const changes = this.#leasesDueForWriting().filter((lease) => lease.source === source);
      await writeRows(this.#daemon, this.#toWrites(changes)).catch((thrown: unknown) => {
        if (isNewSchedulerLease) this.inMemory.forget(source); // It was never stored, so it is not granted.
        throw thrown;
      });
    });
  }

  async releaseSchedulerLease(source: string, isForced: boolean): Promise<void> {
    return this.#queue.run(async () => this.#schedulerRules.release(source, { isForced }));
  }

  /** The writes that bring the table up to date with the leases in memory. */
  dueWrites(): RowWrite[] {
    return this.#toWrites(this.#leasesDueForWriting());
  }

  /** The expiries that the table lacks. Peers are told of them directly, which works even if this disk is full. */
  unwrittenExpiries(): ReturnType<RegistrarLeases["unwritten"]> {
    return this.inMemory.unwritten(this.#savedLeases());
  }

  #leasesDueForWriting(): readonly RegistrarState[] {
    return this.inMemory.due(this.#savedLeases());
  }

  #savedLeases(): RegistrarState[] {
    const { registrars, owners } = this.#daemon.database;
    return registrars.of(owners.self.worker);
  }

  #toWrites(leases: readonly RegistrarState[]): RowWrite[] {
    const { registrars, owners } = this.#daemon.database;
    return leases.map((lease) => registrars.writing(owners.self.worker, lease));
  }
}
