/** Makes one agent stale for long, and changes machines meanwhile, so that it has to turn to a current one. */
import { type StaleFault, StaleWatch } from "../checkers/stale-watch.ts";
import type { Cut } from "./fleet-network.ts";
import { APPS } from "./tier-clients.ts";
import type { TierWorld } from "./tier-world.ts";

const DEPLOYED = APPS.slice(0, 3);
const DEPLOY_EVERY_MS = 3000;
/** The index has an app's first region by then. */
const PUBLISHED_AFTER_MS = 2000;

export function cutFor(world: TierWorld, forMs: number, cut: Cut): void {
  world.network.cut(cut);
  world.after(forMs, "joined", () => world.network.join(cut));
}

export function staleWorker(world: TierWorld, fault: Extract<StaleFault, { kind: "worker-stale" }>): void {
  const { forMs, how } = fault;
  const region = world.region(fault.region);
  const [worker] = region.agents;
  if (worker === undefined) return;
  if (how === "disk") {
    worker.isDiskFull = true;
    world.after(forMs, "disk freed", () => (worker.isDiskFull = false));
  } else {
    cutFor(world, forMs, (from, to) => {
      return from.region === region.index && to.region === region.index && from.agent === 0 && to.agent !== undefined;
    });
  }
  for (let ms = 500; ms < forMs; ms += DEPLOY_EVERY_MS)
    world.after(ms, "deploy", () => {
      const state = world.rng.pick(["started", "destroyed"] as const) ?? "started";
      world.clients.write(region, world.rng.pick(DEPLOYED) ?? "", state, world.rng.below(2));
    });
  new StaleWatch(world, fault).watchWorker(region, DEPLOYED);
}

/** An app begins in one region, and then in another that the router's index does not learn of. */
export function staleRouter(world: TierWorld, fault: Extract<StaleFault, { kind: "router-stale" }>): void {
  const [from, to] = [world.region(fault.from), world.region(fault.to)];
  const router = world.globals.agent(fault.global);
  const watch = new StaleWatch(world, fault);
  world.clients.write(from, "stray", "started");
  world.after(PUBLISHED_AFTER_MS, "router cut", () => {
    cutFor(world, fault.forMs - PUBLISHED_AFTER_MS, (a, b) => a.global === router.index && b.global !== undefined);
    world.clients.write(to, "stray", "started");
    if (fault.stops) world.clients.write(from, "stray", "created");
    watch.watchNewRegion(() => router.router?.view, "stray", to);
  });
}
