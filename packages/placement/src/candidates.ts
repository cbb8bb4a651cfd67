/** An app's judged machines by region, before a caller's place and tags select among them. The work is kept for a large app. */
import { hash32 } from "@patina/base";
import {
  type Endpoint,
  endpointOf,
  type EndpointRules,
  hasTags,
  type ListedMachine,
  listMachines,
} from "@patina/endpoints";
import type { PlacedRegion } from "./merge.js";

export interface Candidate extends ListedMachine {
  readonly endpoint: Endpoint;
  /** It is older than the caller accepts. */
  readonly isTooOld?: true;
}

export type Candidates = ReadonlyMap<string, readonly Candidate[]>;

export interface Judging {
  readonly rules: EndpointRules;
  /** Only these regions are judged, so their silent machines are the last resort whatever the others have. Default: all. */
  readonly among: readonly string[] | undefined;
  /** The caller's tags, since an unconfirmed machine yields only to one that has them. Default: none. */
  readonly tags?: readonly string[] | undefined;
  /** Shuffles each region's machines, always in the same way. Default: they are sorted by id. */
  readonly seed: string | undefined;
}

/** A smaller app is judged again for each question, and so are the further ways to judge a large one. */
const KEPT = { machinesMin: 200, waysMax: 8 };
const kept = new WeakMap<readonly PlacedRegion[], Map<string, Candidates>>();

export function candidatesOf(regions: readonly PlacedRegion[], judging: Judging): Candidates {
  if (regions.reduce((sum, { instances }) => sum + instances.length, 0) < KEPT.machinesMin)
    return judge(regions, judging);
  const [key, ways] = [JSON.stringify(judging), kept.get(regions) ?? new Map<string, Candidates>()];
  const candidates = ways.get(key) ?? judge(regions, judging);
  if (ways.size < KEPT.waysMax) kept.set(regions, ways.set(key, candidates));
  return candidates;
}

function judge(regions: readonly PlacedRegion[], { rules, among, tags = [], seed }: Judging): Candidates {
  const machines = listMachines(regions, rules, among, (row) => hasTags(row, tags));
  const turns = machines.map((machine) => ({
    machine,
    turn: seed === undefined ? 0 : hash32(`${seed} ${machine.id}`),
  }));
  const byRegion = new Map<string, Candidate[]>();
  for (const { machine } of turns.sort((a, b) => a.turn - b.turn || (a.machine.id < b.machine.id ? -1 : 1))) {
    const own = byRegion.get(machine.region) ?? [];
    byRegion.set(machine.region, own);
    own.push({ endpoint: endpointOf(machine, machine.row), ...machine });
  }
  return byRegion;
}
