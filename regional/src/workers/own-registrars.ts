/** Holds the leases of this worker's registrars and schedulers, and of the clusters' registrars that call here, and tells the region when one lapses, returns or reports something new. */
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

/** Every agent reads their leases each second. */
const CLUSTERS_MAX = 256;

export class OwnRegistrars {
  readonly #daemon: HostAgent;
  readonly #leases: RegistrarLeases;
  readonly #unwritten = new UnwrittenLapses();
  readonly #clusters: ClusterLeases;
  readonly #holders: Holders;
  #writing: Promise<void> = Promise.resolve();

  constructor(daemon: HostAgent, holders: Holders) {
    this.#daemon = daemon;
    this.#holders = holders;
    this.#leases = new RegistrarLeases(bootId() ?? "", this.#stored());
    this.#clusters = new ClusterLeases(daemon.store.owners.self.worker);
  }

  /** Resolves when the region has been told what is new. */
  async renew(source: string, report: RegistrarReport): Promise<void> {
    const { registrars } = this.#daemon.store;
    if (clusterOfSource(source) === undefined) return this.#renewOwn(source, report);
    return this.#write(() => {
      const stored = registrars.of(NO_WORKER);
      if (stored.length >= CLUSTERS_MAX && !stored.some((it) => it.source === source))
        throw new AppError("too-many", `this region has the registrars of ${CLUSTERS_MAX} clusters or namespaces`, {
          hint: "Remove one with `patina register --kubernetes NAME --leave`.",
        });
      return this.#clusters.renew(source, report, stored).map((state) => registrars.writing(NO_WORKER, state));
    });
  }

  /** Without `isForced`, it keeps a scheduler's expired lease that still covers rows. */
  async forget(source: string, isForced = false): Promise<void> {
    const { registrars, owners } = this.#daemon.store;
    if (isSchedulerLease(source)) return this.#inTurn(async () => this.#release(source, isForced));
    this.#leases.forget(source);
    if (clusterOfSource(source) === undefined)
      return this.#write(() => [registrars.forgetting(owners.self.worker, source)]);
    // The rows of a whole cluster include those of its namespaces.
    return this.#write(() => {
      const inside = registrars.of(NO_WORKER).filter((it) => it.source.startsWith(`${source}:`));
      return [source, ...inside.map((it) => it.source)].map((each) => registrars.forgetting(NO_WORKER, each));
    });
  }

  /** Call it every second. Returns, by node, the sources whose lapse counts although their agent could not write it. */
  tick(): ReadonlyMap<string, readonly string[]> {
    const { store, lapses, nodeId } = this.#daemon;
    this.#leases.tick(store.refusesWrites);
    this.#clusters.tick(store.registrars.of(NO_WORKER), this.#holders);
    if (!store.refusesWrites) this.#writeDue();
    lapses.own = this.#leases.unwritten(this.#stored());
    const own = lapses.own.leases === 0 ? [] : [[nodeId, lapses.own.leases] as const];
    return this.#unwritten.tick(new Map([...lapses.heard, ...own]), new Set([...lapses.asked, nodeId]));
  }

  /** Writes only this lease, so that a write which another lease is waiting for cannot fail its renewal. */
  async #renewOwn(source: string, report: RegistrarReport): Promise<void> {
    const { registrars, owners } = this.#daemon.store;
    const isNew = (): boolean => isSchedulerLease(source) && !this.#leases.schedulers(this.#stored()).includes(source);
    // A slow write of another lease must not let this one expire.
    if (!isNew()) this.#leases.renew(source, report);
    return this.#inTurn(async () => {
      const wasNew = isNew();
      if (wasNew) await this.#makeRoom();
      this.#leases.renew(source, report);
      const due = this.#leases.due(this.#stored()).filter((state) => state.source === source);
      await writeRows(
        this.#daemon,
        due.map((state) => registrars.writing(owners.self.worker, state)),
      ).catch((thrown: unknown) => {
        if (wasNew) this.#leases.forget(source);
        throw thrown;
      });
    });
  }

  /** At the limit, an expired lease without rows gives up its place. */
  async #makeRoom(): Promise<void> {
    const stored = this.#stored();
    const names = this.#leases.schedulers(stored);
    if (names.length < SCHEDULER_LEASES_MAX) return;
    const unused = stored.find(
      ({ source, isLapsed }) => isLapsed && isSchedulerLease(source) && !this.#coversRows(source),
    );
    if (unused !== undefined) return this.#release(unused.source, false);
    const { worker } = this.#daemon.store.owners.self;
    throw new AppError(
      "too-many",
      `the worker ${worker} already has ${SCHEDULER_LEASES_MAX} leases of schedulers: ${names.sort().join(", ")}`,
      {
        hint: `Reuse one of these names, or release a lease with \`patina workers release ${shellWord(worker)} LEASE\`.`,
      },
    );
  }

  async #release(source: string, isForced: boolean): Promise<void> {
    const { registrars, owners } = this.#daemon.store;
    const { worker } = owners.self;
    const isExpired = this.#stored().some((it) => it.source === source && it.isLapsed);
    if (isExpired && !isForced && this.#coversRows(source)) {
      throw new AppError(
        "lease-in-use",
        `the lease ${source} has expired, and its machines would pass again without it`,
        {
          hint: `Delete the rows whose ids begin with ${rowPrefix(worker, source)} first. If those machines still run, add --force, or force=true in the API.`,
        },
      );
    }
    await writeRows(this.#daemon, [registrars.forgetting(worker, source)]);
    this.#leases.forget(source);
  }

  #coversRows(source: string): boolean {
    const { store } = this.#daemon;
    const { worker } = store.owners.self;
    return withMachines(store, [worker], rowPrefix(worker, source)).length > 0;
  }

  #stored(): RegistrarState[] {
    const { registrars, owners } = this.#daemon.store;
    return registrars.of(owners.self.worker);
  }

  #writeDue(): void {
    if (this.#due().length === 0) return;
    this.#write(() => this.#due()).catch((err: unknown) =>
      this.#daemon.log.debug({ err }, "cannot record the state of a registrar yet"),
    );
  }

  #due(): RowWrite[] {
    const { registrars, owners } = this.#daemon.store;
    const { worker } = owners.self;
    // An agent that has not caught up may see a lease that has moved on long ago.
    const ofClusters =
      this.#daemon.hasSynced && this.#leases.mayWriteLapses
        ? this.#clusters.due(registrars.of(NO_WORKER), this.#holders, this.#daemon.now().wallMs)
        : [];
    return [
      ...this.#leases.due(registrars.of(worker)).map((state) => registrars.writing(worker, state)),
      ...ofClusters.map((state) => registrars.writing(NO_WORKER, state)),
    ];
  }

  async #write(decide: () => readonly RowWrite[]): Promise<void> {
    return this.#inTurn(async () => writeRows(this.#daemon, decide()));
  }

  /** One after the other, so that each write is decided from the result of the last. */
  async #inTurn(write: () => Promise<void>): Promise<void> {
    const written = this.#writing.then(write);
    this.#writing = written.catch(() => undefined); // The caller gets the error.
    await written;
  }
}
