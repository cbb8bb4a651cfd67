/** Compares an answer with the machines that really ran. Faults of agents, disks or the network excuse nothing. */
import type { Life } from "../fleet/machines.ts";
import type { Span, Verdict } from "./findings.ts";
import type { Answer, Probe } from "./probe.ts";
import { whyMisrouted } from "./traffic.ts";

export interface Truth {
  readonly lives: readonly Readonly<Life>[];
  readonly lists: Probe["lists"];
  /** The endpoints that earlier answers to this question had. */
  readonly everListed: ReadonlySet<string>;
  /** The regions that the test has silenced for long enough to be lost. */
  readonly lost: readonly string[];
  /** Regions by their distance from the caller, as far as the test knows that. */
  readonly nearestFirst: readonly string[];
}

/** `asked` is the time of the question. A machine that started or ended during it, or up to `lagMs` before, may be listed or not. */
export function judge(answer: Answer, truth: Truth, asked: Span, lagMs: number): Verdict {
  const { lives, lists, everListed } = truth;
  const fromMs = asked.fromMs - lagMs;
  const known = new Map(lives.map((life) => [life.machine[lists], life]));
  const livesOf = (endpoints: readonly string[] = []): Life[] => endpoints.flatMap((it) => known.get(it) ?? []);
  const [used, last] = [livesOf(answer.endpoints), livesOf(answer.rankedLast)];
  const usedRegions = new Set(used.map(regionOf));
  // Only a whole region may rank last. Its machines get no traffic there: that is right if they are dead, or the region is lost.
  const listed = [...new Set([...used, ...last.filter((life) => usedRegions.has(regionOf(life)))])];
  const named = new Set([...listed, ...last.filter((life) => truth.lost.includes(regionOf(life)))]);
  const running = lives.filter(({ registeredMs, endedMs }) => registeredMs < fromMs && endedMs > asked.toMs);
  const isDue = dueIn(answer, listed, truth.lost);
  const dead = listed.filter(({ endedMs }) => endedMs < fromMs);
  const missing = answer.isCut === true ? [] : running.filter((life) => isDue(regionOf(life)) && !named.has(life));
  const isPromised = (life: Life, changedMs: number): boolean =>
    changedMs < fromMs - (answer.ageMsOf?.(regionOf(life)) ?? Infinity);
  // An age speaks of written rows. A silent death is no such change, and neither is a guess that hides a machine which was listed.
  const olderThanAge = [
    ...dead.filter((life) => isPromised(life, life.deletedMs ?? Infinity)),
    ...missing.filter((life) => isPromised(life, life.registeredMs) && !everListed.has(life.machine[lists])),
  ];
  const lackedSinceMs = [...dead.map(({ endedMs }) => endedMs), ...missing.map(({ registeredMs }) => registeredMs)];
  return {
    dead: [...dead.map(idOf), ...answer.endpoints.filter((endpoint) => !known.has(endpoint))],
    missing: missing.map(idOf),
    olderThanAge: olderThanAge.map(idOf),
    isFalselyAbsent: answer.isAbsent === true && running.length > 0,
    lateMs: lackedSinceMs.reduce((most, sinceMs) => Math.max(most, asked.fromMs - sinceMs), 0),
    misrouted: answer.traffic && whyMisrouted(answer.traffic, truth, { fromMs, toMs: asked.toMs }),
    gaps: answer.gaps ?? [],
  };
}

/** The regions whose machines the answer must have. An empty answer leaves its caller with nothing, so it lacks those of all regions. */
function dueIn(
  { isOfOneRegion, onlyRegion, omitsLost }: Answer,
  listed: readonly Life[],
  lost: readonly string[],
): (region: string) => boolean {
  const regions = new Set(listed.map(regionOf));
  if (regions.size === 0) return () => true;
  if (onlyRegion !== undefined) return (region) => region === onlyRegion;
  return (region) => regions.has(region) || !(isOfOneRegion === true || (omitsLost === true && lost.includes(region)));
}

function regionOf({ machine }: Life): string {
  return machine.worker.cluster;
}

function idOf({ machine }: Life): string {
  return machine.id;
}
