/**
 * Holds the leases that are renewed at this agent: those of its worker's registrars and schedulers, and those of
 * Kubernetes registrars, which belong to a cluster instead of a worker. When a lease expires ("lapses"), the machines
 * that it covers count as unhealthy. Routine renewals stay in memory. The agent writes a replicated row only when a
 * lease begins, expires or resumes, or when its holder's report changes. A lease's name is called its `source`.
 */
import { AppError, type RowWrite } from "@patina/base";
import {
  ClusterLeases,
  clusterOfSource,
  type Holders,
  isSchedulerLease,
  NO_WORKER,
  RegistrarLeases,
  type RegistrarReport,
  type RegistrarState,
  rowPrefix,
  SCHEDULER_LEASES_MAX,
  UnwrittenLapses,
} from "@patina/endpoints";
import { shellWord } from "@patina/health";
import { bootId } from "@patina/system";
import type { HostAgent } from "../machines/host-agent.js";
import { withMachines } from "./worker-rows.js";
import { writeRows } from "./write-rows.js";

/** The most Kubernetes leases in a region. They are limited because every agent reads them all each second. */
const CLUSTERS_MAX = 256;

export class OwnRegistrars {
  readonly #daemon: HostAgent;
  readonly #workerLeases: RegistrarLeases;
  readonly #unwritten = new UnwrittenLapses();
  readonly #kubernetesLeases: ClusterLeases;
  readonly #holders: Holders;
  #writeQueue: Promise<void> = Promise.resolve();

  constructor(daemon: HostAgent, holders: Holders) {
    this.#daemon = daemon;
    this.#holders = holders;
    this.#workerLeases = new RegistrarLeases(bootId() ?? "", this.#stored());
    this.#kubernetesLeases = new ClusterLeases(daemon.database.owners.self.worker);
  }

  /** Renews a lease. The promise resolves once any resulting change has been written. */
  async renew(source: string, report: RegistrarReport): Promise<void> {
    const { registrars } = this.#daemon.database;
    if (clusterOfSource(source) === undefined) return this.#renewOwn(source, report);
    return this.#write(() => {
      const stored = registrars.of(NO_WORKER);
      if (stored.length >= CLUSTERS_MAX && !stored.some((it) => it.source === source))
        throw new AppError("too-many", `this region has the registrars of ${CLUSTERS_MAX} clusters or namespaces`, {
          hint: "Remove one with `patina register --kubernetes NAME --leave`.",
        });
      return this.#kubernetesLeases.renew(source, report, stored).map((state) => registrars.writing(NO_WORKER, state));
    });
  }

  /**
   * Releases a lease. Unless `isForced`, it throws for a scheduler's expired lease that still covers rows, because
   * those machines would become healthy again.
   */
  async forget(source: string, isForced = false): Promise<void> {
    const { registrars, owners } = this.#daemon.database;
    if (isSchedulerLease(source)) return this.#enqueue(async () => this.#release(source, isForced));
    this.#workerLeases.forget(source);
    if (clusterOfSource(source) === undefined)
      return this.#write(() => [registrars.forgetting(owners.self.worker, source)]);
    // A whole cluster's rows include those of its namespaces, so release the namespaces' leases too.
    return this.#write(() => {
      const namespaceLeases = registrars.of(NO_WORKER).filter((it) => it.source.startsWith(`${source}:`));
      return [source, ...namespaceLeases.map((it) => it.source)].map((each) => registrars.forgetting(NO_WORKER, each));
    });
  }

  /**
   * Ages the leases, and writes any expiries. Call it every second. Returns, by node, the leases that count as expired
   * although their agent could not write the expiry.
   */
  tick(): ReadonlyMap<string, readonly string[]> {
    const { database, lapses, nodeId } = this.#daemon;
    this.#workerLeases.tick(database.refusesWrites);
    this.#kubernetesLeases.tick(database.registrars.of(NO_WORKER), this.#holders);
    if (!database.refusesWrites) this.#writeDue();
    // Agents exchange their unwritten expiries as bit masks. `lapses.own` is this agent's report, `heard` has the
    // reports of its peers, and `asked` lists the peers from which it requests them.
    lapses.own = this.#workerLeases.unwritten(this.#stored());
    const ownReport = lapses.own.leases === 0 ? [] : [[nodeId, lapses.own.leases] as const];
    return this.#unwritten.tick(new Map([...lapses.heard, ...ownReport]), new Set([...lapses.asked, nodeId]));
  }

  /**
   * Renews one of this worker's leases. It writes only that lease, so that another lease's pending write cannot make
   * the renewal fail.
   */
  async #renewOwn(source: string, report: RegistrarReport): Promise<void> {
    const { registrars, owners } = this.#daemon.database;
    const isNew = (): boolean =>
      isSchedulerLease(source) && !this.#workerLeases.schedulers(this.#stored()).includes(source);
    // Renew in memory before queueing, so that this lease does not expire behind another lease's slow write.
    if (!isNew()) this.#workerLeases.renew(source, report);
    return this.#enqueue(async () => {
      const wasNew = isNew();
      if (wasNew) await this.#makeRoom();
      this.#workerLeases.renew(source, report);
      const due = this.#workerLeases.due(this.#stored()).filter((state) => state.source === source);
      await writeRows(
        this.#daemon,
        due.map((state) => registrars.writing(owners.self.worker, state)),
      ).catch((thrown: unknown) => {
        if (wasNew) this.#workerLeases.forget(source);
        throw thrown;
      });
    });
  }

  /**
   * At the limit of scheduler leases, releases an expired lease that covers no rows. Throws `too-many` if there is
   * none.
   */
  async #makeRoom(): Promise<void> {
    const stored = this.#stored();
    const names = this.#workerLeases.schedulers(stored);
    if (names.length < SCHEDULER_LEASES_MAX) return;
    const unused = stored.find(
      ({ source, isLapsed }) => isLapsed && isSchedulerLease(source) && !this.#coversRows(source),
    );
    if (unused !== undefined) return this.#release(unused.source, false);
    const { worker } = this.#daemon.database.owners.self;
    throw new AppError(
      "too-many",
      `the worker ${worker} already has ${SCHEDULER_LEASES_MAX} leases of schedulers: ${names.sort().join(", ")}`,
      {
        hint: `Reuse one of these names, or release a lease with \`patina workers release ${shellWord(worker)} LEASE\`.`,
      },
    );
  }

  async #release(source: string, isForced: boolean): Promise<void> {
    const { registrars, owners } = this.#daemon.database;
    const { worker } = owners.self;
    const isExpired = this.#stored().some((it) => it.source === source && it.isLapsed);
    if (isExpired && !isForced && this.#coversRows(source)) {
      throw new AppError(
        "lease-in-use",
        `the lease ${source} has expired, and releasing it would make its machines count as healthy again`,
        {
          hint: `Delete the rows whose ids begin with ${rowPrefix(worker, source)} first. If those machines still run, add --force, or force=true in the API.`,
        },
      );
    }
    await writeRows(this.#daemon, [registrars.forgetting(worker, source)]);
    this.#workerLeases.forget(source);
  }

  #coversRows(source: string): boolean {
    const { database } = this.#daemon;
    const { worker } = database.owners.self;
    return withMachines(database, [worker], rowPrefix(worker, source)).length > 0;
  }

  #stored(): RegistrarState[] {
    const { registrars, owners } = this.#daemon.database;
    return registrars.of(owners.self.worker);
  }

  #writeDue(): void {
    if (this.#due().length === 0) return;
    this.#write(() => this.#due()).catch((err: unknown) =>
      this.#daemon.log.debug({ err }, "cannot record the state of a registrar yet"),
    );
  }

  /** The writes that bring the leases' rows up to date with their state in memory. */
  #due(): RowWrite[] {
    const { registrars, owners } = this.#daemon.database;
    const { worker } = owners.self;
    // An agent that has not caught up must not expire a Kubernetes lease, which may long since have moved to another
    // agent.
    const kubernetesStates =
      this.#daemon.hasSynced && this.#workerLeases.mayWriteLapses
        ? this.#kubernetesLeases.due(registrars.of(NO_WORKER), this.#holders, this.#daemon.now().wallMs)
        : [];
    return [
      ...this.#workerLeases.due(registrars.of(worker)).map((state) => registrars.writing(worker, state)),
      ...kubernetesStates.map((state) => registrars.writing(NO_WORKER, state)),
    ];
  }

  async #write(decide: () => readonly RowWrite[]): Promise<void> {
    return this.#enqueue(async () => writeRows(this.#daemon, decide()));
  }

  /** Runs writes one at a time, so that each is computed from the result of the previous one. */
  async #enqueue(write: () => Promise<void>): Promise<void> {
    const written = this.#writeQueue.then(write);
    this.#writeQueue = written.catch(() => undefined); // The caller gets the error.
    await written;
  }
}
