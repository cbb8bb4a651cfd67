/**
 * The users of a simulated fleet: workers that write the state of their machines, and callers that ask routers where an app
 * runs.
 */
import { must, type Rng } from "@patina/base";
import type { Placement } from "@patina/placement";
import { type GlobalAgent, placementText } from "../global/global-agent.ts";
import type { MachineState } from "../region/detail.ts";
import type { RegionSite } from "../region/region-site.ts";
import { MOVED_APP } from "./movers.ts";
import type { TierWorld } from "./tier-world.ts";

export const APPS = Array.from({ length: 12 }, (_, i) => `app-${i}`);
/** Asked for as often as others, but only movers write it. */
const ASKED = [...APPS, MOVED_APP];
/** An app that does not exist, but is asked for now and then. */
const MISSING_APP = "no-such-app";
const STATES: readonly MachineState[] = ["created", "started", "started", "destroyed"];
const MACHINES_PER_APP = 2;
/** Share of the apps that each region has at first. */
const SHARE = 0.75;
const KEPT_MAX_MS = 2000;

export class TierClients {
  readonly #world: TierWorld;
  readonly #rng: Rng;

  constructor(world: TierWorld, rng: Rng) {
    this.#world = world;
    this.#rng = rng;
  }

  start(): void {
    const { regions, plan } = this.#world;
    for (const region of regions) {
      for (const app of APPS) if (this.#rng.chance(SHARE)) this.write(region, app, "started");
    }
    const spread = (count: number, label: string, run: () => void): void => {
      for (let i = 0; i < count; i++) this.#world.after(this.#rng.between(1000, plan.faultsEndMs), label, run);
    };
    spread(plan.updates, "update", () => this.update());
    spread(plan.resolves, "resolve", () => this.#ask());
    spread(plan.resolves, "look up", () => this.#lookUp());
  }

  /** Writes a machine's row at some running agent of the region, if there is one. */
  write(region: RegionSite, app: string, state: MachineState, machine = 0): void {
    const agent = this.#rng.pick(region.up.filter(({ isDiskFull }) => !isDiskFull));
    if (agent !== undefined) region.write(agent, { id: `${app}-${machine}`, app, state });
  }

  /** Updates a machine, often without any change to the app's class. */
  update(): void {
    const region = must(this.#rng.pick(this.#world.regions), "a region");
    const app = must(this.#rng.pick(APPS), "an app");
    if (this.#rng.chance(0.4)) return this.updateQuietly(region);
    this.write(region, app, must(this.#rng.pick(STATES), "a state"), this.#rng.below(MACHINES_PER_APP));
  }

  /** Writes a machine of the region again, unchanged. */
  updateQuietly(region: RegionSite): void {
    const agent = this.#rng.pick(region.up);
    const machine = agent && this.#rng.pick(agent.detail.apps().flatMap((app) => agent.detail.machines(app)));
    if (agent !== undefined && machine !== undefined) region.write(agent, machine);
  }

  #ask(): void {
    const agent = this.#rng.pick(this.#world.globals.agents.filter(({ isUp }) => isUp));
    const app = this.#rng.chance(0.1) ? MISSING_APP : must(this.#rng.pick(ASKED), "an app");
    if (agent !== undefined) this.resolve(agent, app, this.#rng.chance(0.3) ? KEPT_MAX_MS : undefined);
  }

  /** Asks the view of a router or a worker, as `/endpoints` and the DNS do. */
  #lookUp(): void {
    const { views } = this.#world;
    const asked = this.#rng.pick(views.all());
    const app = this.#rng.chance(0.2) ? `${MISSING_APP}-${this.#rng.below(5)}` : must(this.#rng.pick(ASKED), "an app");
    if (asked !== undefined) views.ask(asked, app);
  }

  /** Asks the router for every app. */
  resolveAll(agent: GlobalAgent, onPlaced: (placement: Placement) => void): void {
    for (const app of APPS) this.resolve(agent, app, undefined, onPlaced);
  }

  resolve(
    agent: GlobalAgent,
    app: string,
    maxAgeMs: number | undefined,
    onPlaced?: (placement: Placement) => void,
  ): void {
    const { truth } = this.#world;
    const { router } = agent;
    if (router === undefined) return;
    const settled = truth.settledIn(app);
    const routes = new Set(agent.memoryIndex?.fib.lookup(app).map(({ region }) => region));
    const known = maxAgeMs === undefined ? settled.filter((region) => routes.has(region)) : [];
    this.#noteFallback(agent, app);
    router.resolver.resolve(app, maxAgeMs === undefined ? {} : { maxAgeMs }, ({ placement }) => {
      this.#judge(agent, placement, { settled, known });
      onPlaced?.(placement);
    });
  }

  #noteFallback(agent: GlobalAgent, app: string): void {
    const { memoryIndex } = agent;
    if (memoryIndex === undefined || memoryIndex.fib.lookup(app).length > 0) return;
    const isPartial = [...memoryIndex.regions.values()].some(
      ({ region, apps }) => memoryIndex.fib.appCountIn(region) < apps,
    );
    if (isPartial) this.#world.findings.tookPath("a region that may lack rows of the map was asked");
  }

  /** Checks rules T5 and T6. */
  #judge(
    agent: GlobalAgent,
    placement: Placement,
    before: { readonly settled: readonly string[]; readonly known: readonly string[] },
  ): void {
    const { truth, findings } = this.#world;
    const { app, result, regions, endpoints = [] } = placement;
    if (app === MOVED_APP && endpoints.length > 1) {
      findings.violated("T11", `router ${agent.index} lists ${app} in ${endpoints.map((it) => it.region).join(", ")}`);
    }
    this.#world.note(placementText(placement));
    const settled = truth.settledIn(app).filter((region) => before.settled.includes(region));
    if (result === "absent" && settled.length > 0) {
      findings.violated("T5", `router ${agent.index} says that ${app} is absent, which is in ${settled.join(", ")}`);
    }
    const known = settled.filter((region) => before.known.includes(region));
    if (result !== "found" && known.length > 0) {
      findings.violated("T6", `router ${agent.index} knows of ${app} in ${known.join(", ")} and says ${result}`);
    }
    if (regions.some(({ source, ageMs, grade }) => !(ageMs >= 0) || (source === "index" && grade === "live"))) {
      findings.violated("T6", `router ${agent.index} does not say how old its answer for ${app} is`);
    }
    this.#notePaths(placement);
  }

  #notePaths({ result, regions }: Placement): void {
    const { findings, globals } = this.#world;
    if (result === "absent") findings.tookPath("an app was absent");
    if (result === "unknown") findings.tookPath("nobody could say where an app is");
    const sources = new Set(regions.map(({ source }) => source));
    if (sources.has("region")) findings.tookPath("an app was found in a region itself");
    if (sources.has("kept")) findings.tookPath("an app was found in a kept answer");
    if (sources.size === 1 && sources.has("index")) findings.tookPath("an app was found in the index alone");
    if (result === "found" && globals.cores.every(({ isUp }) => !isUp)) {
      findings.tookPath("an app was found while all whom publishers publish to were down");
    }
  }
}
