/** Holds the leases of this worker's registrars and of the clusters' registrars that call here, and tells the region when one lapses, returns or reports something new. */
import { AppError, type RowWrite } from "@patina/base";
import {
  ClusterLeases,
  clusterOfSource,
  type Holders,
  NO_WORKER,
  RegistrarLeases,
  type RegistrarReport,
  UnwrittenLapses,
} from "@patina/endpoints";
import { bootId } from "@patina/system";
import type { HostAgent } from "../machines/host-agent.js";
import { writeRows } from "./write-rows.js";

/** Every agent reads their leases each second. */
const CLUSTERS_MAX = 256;

export class OwnRegistrars {
  readonly #daemon: HostAgent;
  readonly #leases = new RegistrarLeases(bootId() ?? "");
  readonly #unwritten = new UnwrittenLapses();
  readonly #clusters: ClusterLeases;
  readonly #holders: Holders;
  #writing: Promise<void> = Promise.resolve();

  constructor(daemon: HostAgent, holders: Holders) {
    this.#daemon = daemon;
    this.#holders = holders;
    this.#clusters = new ClusterLeases(daemon.store.owners.self.worker);
  }

  /** Resolves when the region has been told what is new. */
  async renew(source: string, report: RegistrarReport): Promise<void> {
    const { registrars } = this.#daemon.store;
    if (clusterOfSource(source) === undefined) {
      this.#leases.renew(source, report);
      return this.#write(() => this.#due());
    }
    return this.#write(() => {
      const stored = registrars.of(NO_WORKER);
      if (stored.length >= CLUSTERS_MAX && !stored.some((it) => it.source === source))
        throw new AppError("too-many", `this region has the registrars of ${CLUSTERS_MAX} clusters or namespaces`, {
          hint: "Remove one with `patina register --kubernetes NAME --leave`.",
        });
      return this.#clusters.renew(source, report, stored).map((state) => registrars.writing(NO_WORKER, state));
    });
  }

  async forget(source: string): Promise<void> {
    const { registrars, owners } = this.#daemon.store;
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
    lapses.own = this.#leases.unwritten(store.registrars.of(store.owners.self.worker));
    const own = lapses.own.leases === 0 ? [] : [[nodeId, lapses.own.leases] as const];
    return this.#unwritten.tick(new Map([...lapses.heard, ...own]), new Set([...lapses.asked, nodeId]));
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

  /** One after the other, so that each write is decided from the result of the last. */
  async #write(decide: () => readonly RowWrite[]): Promise<void> {
    const written = this.#writing.then(async () => writeRows(this.#daemon, decide()));
    this.#writing = written.catch(() => undefined); // The caller gets the error.
    await written;
  }
}
