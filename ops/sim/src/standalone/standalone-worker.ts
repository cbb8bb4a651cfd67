/** The production classes with which a worker answers lookups in a fleet without routers, on a simulated host. */
import { must, type Rng } from "@patina/base";
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { AppReader, RegionAppStates, staleMsOf, StandaloneDecision } from "@patina/regional/hosts";
import { defaultViewConfig, routerLinkConfig, WorkerSource } from "@patina/view";
import { SIM_CLUSTER } from "../cluster.ts";
import type { HostProcess } from "../hosts/host-process.ts";
import type { HostWorld, SimHost } from "../hosts/host-world.ts";

export interface Lookup {
  readonly result: string;
  readonly isComplete: boolean;
  readonly ageMs: number;
  readonly ids: readonly unknown[];
}

/** How long a request for a peer's routers takes. */
const REQUEST_MS = 200;

export class StandaloneWorker {
  readonly host: SimHost;
  readonly process: HostProcess;
  readonly #world: HostWorld;
  readonly #decision: StandaloneDecision;
  readonly #source: WorkerSource;

  constructor(world: HostWorld, host: SimHost, rng: Rng) {
    const daemon = must(host.process, "a running host");
    const { now, database } = daemon;
    [this.#world, this.host, this.process] = [world, host, daemon];
    this.#decision = new StandaloneDecision(daemon, rng);
    const states = new RegionAppStates({
      daemon,
      appReader: new AppReader(database),
      availability: daemon.parts.availability,
      rules,
      clock: { now, everySeconds: (seconds, work) => this.#everySeconds(seconds, work) },
    });
    this.#source = new WorkerSource({
      clock: { now, monotonicMs: () => world.nowMs, after: (ms, run) => world.after(host, ms, run) },
      viewConfig: defaultViewConfig,
      linkConfig: routerLinkConfig,
      routers: () => [],
      connect: (api) => {
        throw new Error(`a worker without routers has connected to ${api}`);
      },
      own: {
        name: SIM_CLUSTER.name,
        isStandalone: () => true,
        isWholeFleet: () => this.#decision.isConfirmed,
        replyOf: (app) => states.replyOf(app),
        spellingsOf: () => undefined,
        staleMs: () => staleMsOf(daemon, now),
        onChanged: (listener) => states.onChanged(listener),
      },
      rules,
      keepMs: 60_000,
    });
    this.#everySeconds(1, () => this.#checkForRouters());
    this.#checkForRouters();
  }

  lookUp(app: string): Lookup {
    const { placement, ageMs } = this.#source.compose(app, "endpoints");
    const ids = placement.regions.flatMap(({ instances }) => instances.map((row) => row["id"]));
    return { result: placement.result, isComplete: placement.complete, ageMs: ageMs(this.#world.nowMs), ids };
  }

  #checkForRouters(): void {
    const world = this.#world;
    const asked = this.#decision.review(world.nowMs).map(({ address }) => address);
    if (asked.length === 0) return;
    const responds = ({ address, side }: SimHost): boolean => asked.includes(address) && side === this.host.side;
    world.after(this.host, REQUEST_MS, () => this.#decision.finishCheck(world.running.some(responds), world.nowMs));
  }

  #everySeconds(seconds: number, work: () => void): () => void {
    const run = (): void => {
      cancel = this.#world.after(this.host, seconds * 1000, run);
      work();
    };
    let cancel = this.#world.after(this.host, seconds * 1000, run);
    return () => cancel();
  }
}
