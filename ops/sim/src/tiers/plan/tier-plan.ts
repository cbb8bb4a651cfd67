/**
 * Derives a fleet's plan from a seed: its regions, their size and their faults. Each class of fault is on or off on its own, as
 * in the plans of one cluster.
 */
import { Rng } from "@patina/base";
import type { TierFault, TimedTierFault } from "./tier-fault.ts";

export interface TierPlan {
  readonly regions: number;
  readonly agentsPerRegion: number;
  /** Global agents that publishers publish to. Each region also has a router. */
  readonly cores: number;
  readonly classes: readonly TierFaultClass[];
  readonly lossProbability: number;
  readonly delayMaxMs: number;
  /** Machine updates by the regions' clients. */
  readonly updates: number;
  readonly resolves: number;
  readonly faults: readonly TimedTierFault[];
  readonly faultsEndMs: number;
  /** The offset of each region's clocks. */
  readonly clockOffsetsMs: readonly number[];
}

const ODDS = {
  loss: 0.4,
  delay: 0.4,
  "clock-offset": 0.4,
  "step-clock": 0.2,
  "agent-down": 0.5,
  "region-lost": 0.3,
  "region-cut": 0.4,
  "border-cut": 0.3,
  "region-split": 0.3,
  "border-blind": 0.3,
  "agent-lags": 0.4,
  "tier-lost": 0.25,
  "index-lost": 0.1,
  "global-down": 0.4,
  "global-cut": 0.3,
  "router-alone": 0.3,
  corrupt: 0.5,
  forge: 0.3,
  "clear-region": 0.15,
  flap: 0.4,
  "hand-over": 0.4,
  "bad-names": 0.3,
  "move-machine": 0.4,
} as const;

export type TierFaultClass = keyof typeof ODDS;

const CLASSES = Object.keys(ODDS) as readonly TierFaultClass[];
/** Share of seeds without faults, to which the strictest rules apply. */
const QUIET = 0.03;
/** Share of faults that outlast every freshness limit, so that apps become settled meanwhile. */
const LONG = 0.1;
const LONG_MS = 14_000;
/** Share of losses of the global tier that last ten minutes instead of seconds. */
const LONG_LOSS = 0.04;
const LONG_LOSS_MS = 600_000;
/** A stale agent is drawn from a generator of its own, whatever the classes are. */
const STALE = { odds: 0.5, forMs: 20_000, salt: 0x5741e };

export const TIER_WARM_UP_MS = 6000;

export function tierPlanOf(seed: number): TierPlan {
  const rng = new Rng(seed).fork();
  const regions = 3 + rng.below(4);
  const agentsPerRegion = 2 + rng.below(3);
  const cores = 2 + rng.below(2);
  const drawn = CLASSES.filter((name) => rng.chance(ODDS[name]));
  const classes = rng.chance(QUIET) ? [] : drawn;
  const endMs = TIER_WARM_UP_MS + 8000 + rng.below(8000);
  const faults = classes.flatMap((name) => drawFaults(rng, name, { regions, agentsPerRegion, cores, endMs }));
  if (classes.length > 0) faults.push(...drawStale(seed, { regions, agentsPerRegion, cores, endMs }));
  const lastMs = Math.max(endMs, ...faults.map(({ atMs, fault }) => atMs + ("forMs" in fault ? fault.forMs : 0)));
  return {
    regions,
    agentsPerRegion,
    cores,
    classes,
    lossProbability: classes.includes("loss") ? rng.between(0, 0.2) : 0,
    delayMaxMs: classes.includes("delay") ? rng.between(5, 120) : 5,
    updates: 40 + rng.below(120),
    resolves: 60 + rng.below(60),
    faults: faults.sort((a, b) => a.atMs - b.atMs),
    faultsEndMs: lastMs,
    clockOffsetsMs: Array.from({ length: regions }, () => {
      return classes.includes("clock-offset") ? Math.round(rng.between(-20_000, 20_000)) : 0;
    }),
  };
}

interface Shape {
  readonly regions: number;
  readonly agentsPerRegion: number;
  readonly cores: number;
  readonly endMs: number;
}

/** These outlast the other faults, since their rules hold only while nothing else is wrong. */
function drawStale(seed: number, { regions, cores, endMs }: Shape): TimedTierFault[] {
  const rng = new Rng(seed ^ STALE.salt).fork();
  if (!rng.chance(STALE.odds)) return [];
  const [region, atMs, forMs] = [rng.below(regions), Math.round(rng.between(TIER_WARM_UP_MS, endMs)), STALE.forMs];
  const to = (region + 1 + rng.below(regions - 1)) % regions;
  const fault: TierFault = rng.chance(0.5)
    ? { kind: "worker-stale", region, how: rng.chance(0.5) ? "disk" : "cut", forMs }
    : { kind: "router-stale", global: rng.below(cores + regions), from: region, to, stops: rng.chance(0.5), forMs };
  return [{ atMs, fault }];
}

/** One to three occasions before the end. */
function drawFaults(rng: Rng, name: TierFaultClass, shape: Shape): TimedTierFault[] {
  return Array.from({ length: 1 + rng.below(3) }, () => rng.between(TIER_WARM_UP_MS, shape.endMs - 500)).flatMap(
    (atMs) => {
      const fault = draw(rng, name, shape);
      return fault === undefined ? [] : [{ atMs: Math.round(atMs), fault }];
    },
  );
}

function draw(rng: Rng, name: TierFaultClass, { regions, agentsPerRegion, cores }: Shape): TierFault | undefined {
  const region = rng.below(regions);
  const agent = rng.below(agentsPerRegion);
  const global = rng.below(cores + regions);
  const other = (region + 1 + rng.below(regions - 1)) % regions;
  const forMs = Math.round(rng.chance(LONG) ? LONG_MS : rng.between(300, 5000));
  const disk = rng.chance(0.3) ? "lost" : "kept";
  switch (name) {
    case "agent-down":
      return { kind: name, region, agent, disk, forMs };
    case "border-cut":
      return { kind: name, region, agent, forMs };
    case "region-lost":
    case "region-cut":
    case "region-split":
    case "border-blind":
    case "router-alone":
    case "bad-names":
      return { kind: name, region, forMs };
    case "agent-lags":
      return { kind: name, region, agent, byMs: Math.round(rng.between(50, 1500)), forMs };
    case "tier-lost":
      return { kind: name, disk, forMs: rng.chance(LONG_LOSS) ? LONG_LOSS_MS : forMs };
    case "index-lost":
      return { kind: name };
    case "global-down":
      return { kind: name, global, disk, forMs };
    case "global-cut":
      return { kind: name, global, forMs };
    case "corrupt":
      return { kind: name, global, how: rng.pick(["drop", "ghost", "garble", "garble-region"] as const) ?? "drop" };
    case "forge":
      return { kind: name, region, victim: other };
    case "clear-region":
      return { kind: name, region };
    case "flap":
      return { kind: name, region, times: 3 + rng.below(8) };
    case "hand-over":
      return { kind: name, from: region, to: other };
    case "move-machine":
      return { kind: name, to: region };
    case "step-clock":
      return { kind: name, region, byMs: Math.round(rng.between(-15_000, 15_000)) };
    default:
      return undefined; // These classes concern the whole network, or all clocks.
  }
}

/** One line with the size of the fleet and its faults. */
export function describeTierPlan({ regions, agentsPerRegion, cores, classes, faults, updates }: TierPlan): string {
  const size = `${regions} regions of ${agentsPerRegion} agents, ${cores} global agents and ${regions} routers`;
  return `${size}, ${updates} updates, ${faults.length} faults: ${classes.join(" ") || "none"}`;
}
