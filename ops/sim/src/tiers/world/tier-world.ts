/**
 * Several regions with the global tier and its routers in one virtual time, from one seed. All decisions are made by production
 * code: publisher, summary, admission, map, quarantine, plan, links and views. The data of a region and the index table are models.
 *
 *   clients ─► RegionSite ─► Publisher ─► network ─► GlobalAgent: Admission, MemoryIndex ─► GlobalAgent ─► Link ─► RegionSite
 *                 plan ─► inject (faults)                                     └► checkers
 */
import { hash32, must, type Now, Rng } from "@patina/base";
import { BrakeWatch } from "../checkers/brake-watch.ts";
import { TierFindings } from "../checkers/findings.ts";
import { Truth } from "../checkers/truth.ts";
import { ViewWatch } from "../checkers/view-watch.ts";
import { GlobalSites } from "../global/global-sites.ts";
import { TIER_WARM_UP_MS, type TierPlan } from "../plan/tier-plan.ts";
import { RegionSite } from "../region/region-site.ts";
import { Clocks } from "../../world/clocks.ts";
import { EventQueue } from "../../world/event-queue.ts";
import { Movers } from "./movers.ts";
import { TierClients } from "./tier-clients.ts";
import { injectTier } from "./tier-inject.ts";
import { type Site, FleetNetwork } from "./fleet-network.ts";

/** When a call without an answer fails. */
const CALL_TIMEOUT_MS = 400;
/** How often the regions are observed and the rules checked. */
export const TIER_LOOK_EVERY_MS = 250;

interface Event {
  readonly label: string;
  readonly run: () => void;
}

export class TierWorld {
  readonly plan: TierPlan;
  readonly rng: Rng;
  readonly network: FleetNetwork;
  readonly clocks: Clocks;
  readonly findings = new TierFindings();
  readonly regions: readonly RegionSite[];
  readonly globals: GlobalSites;
  readonly truth: Truth;
  readonly brakes: BrakeWatch;
  readonly views: ViewWatch;
  readonly clients: TierClients;
  readonly movers: Movers;
  readonly #queue = new EventQueue<Event>();
  readonly #isEmpty: boolean;
  #nowMs = 0;
  #steps = 0;
  #trace = 0;
  isHealed = false;

  /** `isEmpty` leaves out the usual machines and callers, so that a test can add its own. */
  constructor(seed: number, plan: TierPlan, { isEmpty = false }: { readonly isEmpty?: boolean } = {}) {
    this.#isEmpty = isEmpty;
    this.plan = plan;
    this.rng = new Rng(seed);
    this.network = new FleetNetwork(this.rng.fork(), plan.delayMaxMs);
    // The last clock is that of the global tier, whose own cluster keeps it right.
    this.clocks = new Clocks([...plan.clockOffsetsMs, 0], []);
    this.regions = Array.from({ length: plan.regions }, (_, i) => new RegionSite(this, i));
    this.globals = new GlobalSites(this);
    this.truth = new Truth(this);
    this.brakes = new BrakeWatch(this);
    this.views = new ViewWatch(this);
    this.clients = new TierClients(this, this.rng.fork());
    this.movers = new Movers(this);
    this.after(TIER_WARM_UP_MS, "weather", () => (this.network.lossProbability = plan.lossProbability));
    for (const { atMs, fault } of plan.faults) {
      this.after(atMs, JSON.stringify(fault), () => injectTier(this, fault));
    }
  }

  get nowMs(): number {
    return this.#nowMs;
  }

  get steps(): number {
    return this.#steps;
  }

  /** A hash of every event so far, in order. The same seed gives the same hash. */
  get traceHash(): string {
    return this.#trace.toString(16).padStart(8, "0");
  }

  start(): void {
    for (const region of this.regions) region.start();
    this.globals.start();
    if (this.#isEmpty) return;
    this.clients.start();
    this.movers.start();
  }

  now(region: number | undefined): Now {
    return this.clocks.now(region ?? this.plan.regions, this.#nowMs);
  }

  region(index: number): RegionSite {
    return must(this.regions[index], `a region ${index}`);
  }

  after(afterMs: number, label: string, run: () => void): void {
    this.#queue.push(this.#nowMs + afterMs, { label, run });
  }

  note(what: string): void {
    this.#trace = hash32(`${this.#nowMs} ${what}`, this.#trace);
  }

  /** Sends a message, which may be lost. */
  send(from: Site, to: Site, label: string, arrive: () => void, lateMs = 0): void {
    const delayMs = this.network.delayMs(from, to);
    if (delayMs !== undefined) this.after(delayMs + lateMs, label, arrive);
  }

  /** Makes a call. `done` gets the result of `serve`, or undefined after the timeout. */
  call<T>(
    from: Site,
    to: Site,
    label: string,
    serve: () => T | undefined,
    done: (answer: T | undefined) => void,
  ): void {
    let isDone = false;
    const end = (answer: T | undefined): void => {
      if (isDone) return;
      isDone = true;
      done(answer);
    };
    this.send(from, to, label, () => {
      const answer = serve();
      if (answer !== undefined) this.send(to, from, `${label} answered`, () => end(answer));
    });
    this.after(CALL_TIMEOUT_MS, `${label} late`, () => end(undefined));
  }

  runUntil(endMs: number): void {
    for (;;) {
      const next = this.#queue.pop();
      if (next === undefined) break;
      if (next.atMs > endMs) {
        this.#queue.pushBack(next);
        break;
      }
      this.#nowMs = next.atMs;
      this.#steps++;
      this.note(next.item.label);
      next.item.run();
    }
    this.#nowMs = endMs;
  }

  /** Starts every agent, and removes all limits to what agents see and reach. */
  heal(): void {
    this.isHealed = true;
    this.network.lossProbability = 0;
    this.network.joinAll();
    this.clocks.heal();
    for (const region of this.regions) region.heal();
    this.globals.heal();
  }
}
