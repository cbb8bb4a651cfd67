/** Compares where an answer sends a caller's traffic with what the caller's place and the machines' weights imply. It uses no code of the agents. */
import type { Life, Machine } from "../fleet/machines.js";
import type { Span } from "./findings.js";
import type { Truth } from "./judge.js";
import type { Traffic } from "./probe.js";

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

/** In an answer that has room for only some machines, those of each weight stand in for all of that weight. */
function whyWrongShare(loads: readonly Load[], steady: readonly Machine[]): string | undefined {
  const weightOf = (machines: readonly Machine[]): number => machines.reduce((sum, it) => sum + (it.weight ?? 1), 0);
  for (const { machine, share } of loads) {
    const isNeighbour = (other: Machine): boolean => regionOf(other) === regionOf(machine);
    const isEqual = (other: Machine): boolean => isNeighbour(other) && other.weight === machine.weight;
    const ofRegion = loads.reduce((sum, it) => sum + (isNeighbour(it.machine) ? it.share : 0), 0);
    const ofEquals = (ofRegion * weightOf(steady.filter(isEqual))) / weightOf(steady.filter(isNeighbour));
    const due = ofEquals / loads.filter((it) => isEqual(it.machine)).length;
    if (Math.abs(share - due) > SHARE_TOLERANCE)
      return `${machine.id} gets ${percent(share)} instead of ${percent(due)}`;
  }
  return undefined;
}

function regionOf({ worker }: Machine): string {
  return worker.cluster;
}

function percent(share: number): string {
  return `${(100 * share).toFixed(1)} %`;
}
