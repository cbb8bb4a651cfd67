/** Compares where an answer sends a caller's traffic with what the caller's place and the machines' weights imply. It uses no code of the agents. */
import type { Life, Machine } from "../fleet/machines.ts";
import type { Span } from "./findings.ts";
import type { Truth } from "./judge.ts";
import type { Traffic } from "./probe.ts";

/** SRV weights have 255 steps. */
const SHARE_TOLERANCE = 0.01;

interface Load {
  readonly machine: Machine;
  readonly share: number;
}

/** Says what is wrong, if anything. `unsure` is the time in which a start or an end need not show yet. */
export function whyMisrouted(traffic: Traffic, truth: Truth, unsure: Span): string | undefined {
  const known = new Map(truth.lives.map(({ machine }) => [machine[truth.lists], machine]));
  const all = [...traffic.parts.values()].reduce((sum, part) => sum + part, 0);
  const loads = [...traffic.parts].flatMap(([endpoint, part]): Load[] => {
    const machine = known.get(endpoint);
    return machine === undefined || part === 0 ? [] : [{ machine, share: part / all }];
  });
  const isSteady = ({ registeredMs, endedMs }: Life): boolean => registeredMs < unsure.fromMs && endedMs > unsure.toMs;
  const steady = truth.lives.filter(isSteady).map(({ machine }) => machine);
  const isChanging = truth.lives.some((life) => !isSteady(life) && life.endedMs >= unsure.fromMs);
  const wrongRegion = whyWrongRegion(loads, steady, truth);
  return wrongRegion ?? (traffic.hasNoWeights === true || isChanging ? undefined : whyWrongShare(loads, steady));
}

/** One region gets all: the nearest in which a machine runs. Only a lost region's traffic may be divided. */
function whyWrongRegion(loads: readonly Load[], steady: readonly Machine[], truth: Truth): string | undefined {
  const { nearestFirst, lost } = truth;
  const used = [...new Set(loads.map(({ machine }) => regionOf(machine)))];
  if (used.length > 1 && lost.length === 0) return `traffic goes to ${used.join(" and ")}`;
  const due = nearestFirst.findIndex(
    (region) => !lost.includes(region) && steady.some((it) => regionOf(it) === region),
  );
  if (used.length === 0 || due === -1 || nearestFirst.slice(0, due + 1).some((it) => used.includes(it)))
    return undefined;
  return `traffic goes to ${used.join(" and ")}, although ${nearestFirst[due]} is nearer`;
}

/**
 * Checks that each region's traffic is divided by the machines' weights. If an answer has room for only some machines, those that it lists
 * share the traffic of all machines with the same weight.
 *
 * The totals are added up once, because the observer runs this for every answer about an app that may have thousands of machines.
 */
function whyWrongShare(loads: readonly Load[], steady: readonly Machine[]): string | undefined {
  const shareOfRegion = new Totals(regionOf);
  const weightOfRegion = new Totals(regionOf);
  const weightOfEquals = new Totals(regionAndWeightOf);
  const listedEquals = new Totals(regionAndWeightOf);
  for (const machine of steady) {
    weightOfRegion.add(machine, weightOf(machine));
    weightOfEquals.add(machine, weightOf(machine));
  }
  for (const { machine, share } of loads) {
    shareOfRegion.add(machine, share);
    listedEquals.add(machine, 1);
  }
  for (const { machine, share } of loads) {
    const shareOfEquals = (shareOfRegion.of(machine) * weightOfEquals.of(machine)) / weightOfRegion.of(machine);
    const due = shareOfEquals / listedEquals.of(machine);
    if (Math.abs(share - due) > SHARE_TOLERANCE)
      return `${machine.id} gets ${percent(share)} instead of ${percent(due)}`;
  }
  return undefined;
}

/** Adds up a number for each group of machines. */
class Totals {
  readonly #groupOf: (machine: Machine) => string;
  readonly #byGroup = new Map<string, number>();

  constructor(groupOf: (machine: Machine) => string) {
    this.#groupOf = groupOf;
  }

  add(machine: Machine, amount: number): void {
    this.#byGroup.set(this.#groupOf(machine), this.of(machine) + amount);
  }

  of(machine: Machine): number {
    return this.#byGroup.get(this.#groupOf(machine)) ?? 0;
  }
}

function weightOf({ weight }: Machine): number {
  return weight ?? 1;
}

function regionAndWeightOf(machine: Machine): string {
  return `${regionOf(machine)} ${weightOf(machine)}`;
}

function regionOf({ worker }: Machine): string {
  return worker.cluster;
}

function percent(share: number): string {
  return `${(100 * share).toFixed(1)} %`;
}
