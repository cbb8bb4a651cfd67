/**
 * Evaluates the health of an app's machines, and groups them by region. These are the candidates from which
 * `callerList` selects by a client's location and tags. For a large app, the result is cached until the app changes.
 *
 * Whether a machine is usable depends on the others, because a list without a healthy machine fails open. It therefore
 * matters which machines are evaluated together.
 */
import { hash32 } from "@patina/base";
import {
  type Endpoint,
  endpointOf,
  type EndpointRules,
  hasTags,
  hasUnconfirmed,
  type ListedMachine,
  listMachines,
} from "@patina/endpoints";
import { type KnownApp, type EndpointSelection, requestedRegionNames, type Viewpoint } from "./caller-question.ts";
import type { PlacedRegion } from "./placement.ts";

export interface Candidate extends ListedMachine {
  readonly endpoint: Endpoint;
  /** The machine's data is older than the caller's `max_age`. */
  readonly isTooOld?: true;
}

export type Candidates = ReadonlyMap<string, readonly Candidate[]>;

interface EvaluationOptions {
  readonly rules: EndpointRules;
  /**
   * Evaluates only these regions, instead of all. If they have no healthy machine, their machines on unreachable
   * workers are used, even if another region has healthy ones.
   */
  readonly among: readonly string[] | undefined;
  /**
   * The client's tags. They filter nothing here, but affect health. Suppose that the data about a machine tagged
   * `primary` may be outdated. A client that asks for `primary` keeps that machine unless another one has the tag too.
   */
  readonly tags?: readonly string[] | undefined;
  readonly isLocal: boolean;
  /** Shuffles each region's machines deterministically. Without a seed, they are sorted by id. */
  readonly seed: string | undefined;
}

/** Only apps with at least `machinesMin` machines are cached, each for at most `waysMax` different sets of options. */
const CACHE_LIMITS = { machinesMin: 200, waysMax: 8 };
/** A changed app has a new array of regions, so entries never need to be invalidated. */
const cache = new WeakMap<readonly PlacedRegion[], Map<string, Candidates>>();

/** Returns each region's machines, marked as usable or not. No machine is filtered out by tag yet. */
export function evaluateHealth(
  { placement }: KnownApp,
  selection: EndpointSelection,
  { rules }: Viewpoint,
): Candidates {
  const isLocal = placement.local === true;
  return candidatesOf(placement.regions, {
    rules,
    isLocal,
    among: regionsToEvaluate(selection, isLocal),
    tags: tagsThatAffectHealth(placement, selection),
    seed: selection.nearest?.seed,
  });
}

/** Undefined means all regions. */
function regionsToEvaluate(selection: EndpointSelection, isLocal: boolean): readonly string[] | undefined {
  const { tags = [] } = selection;
  // A tag can move between regions. If a database's tag `primary` has moved from an unreachable worker in iad to fra,
  // evaluating only iad would fail open to the former primary. A local app has a primary in each region instead.
  if (tags.length > 0 && !isLocal) return undefined;
  return requestedRegionNames(selection);
}

function tagsThatAffectHealth(
  { regions }: KnownApp["placement"],
  { tags = [] }: EndpointSelection,
): EndpointSelection["tags"] {
  // If a worker's rows may be outdated ("unconfirmed"), its machines lose their traffic, provided that other machines
  // with the requested tags can take it.
  if (hasUnconfirmed(regions)) return tags;
  // Otherwise the tags make no difference. Omitting them lets more clients share one cached evaluation.
  return undefined;
}

function candidatesOf(regions: readonly PlacedRegion[], options: EvaluationOptions): Candidates {
  const machineCount = regions.reduce((sum, { instances }) => sum + instances.length, 0);
  if (machineCount < CACHE_LIMITS.machinesMin) return evaluate(regions, options);
  const key = JSON.stringify(options);
  const byOptions = cache.get(regions) ?? new Map<string, Candidates>();
  const candidates = byOptions.get(key) ?? evaluate(regions, options);
  if (byOptions.size < CACHE_LIMITS.waysMax) cache.set(regions, byOptions.set(key, candidates));
  return candidates;
}

function evaluate(regions: readonly PlacedRegion[], options: EvaluationOptions): Candidates {
  const { rules, among, tags = [], isLocal, seed } = options;
  const machines = listMachines(regions, rules, among, (row) => hasTags(row, tags), isLocal);
  const shuffled = machines.map((machine) => ({
    machine,
    shuffleKey: seed === undefined ? 0 : hash32(`${seed} ${machine.id}`),
  }));
  shuffled.sort((a, b) => a.shuffleKey - b.shuffleKey || (a.machine.id < b.machine.id ? -1 : 1));
  const byRegion = new Map<string, Candidate[]>();
  for (const { machine } of shuffled) {
    const regionCandidates = byRegion.get(machine.region) ?? [];
    byRegion.set(machine.region, regionCandidates);
    regionCandidates.push({ endpoint: endpointOf(machine, machine.row), ...machine });
  }
  return byRegion;
}

export function isOfLostRegion({ reason }: Candidate): boolean {
  return reason === "region-lost";
}

/** Whether the machine can appear in a list: it gets traffic, or is listed last because its region is lost. */
export function isListable(machine: Candidate): boolean {
  return machine.isUsed || isOfLostRegion(machine);
}
