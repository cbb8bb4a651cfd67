/**
 * The rules of the tiers by letter. Some are checked all the time, the others once everything is healed and quiet.
 *
 *   T1  the index of every global agent equals the summary of each region's detail       quiet
 *   T2  10 s after the last fault, the index has no app that its region lacks             quiet
 *   T3  an older stamp never overwrites a newer one                                      always
 *   T4  a region's rows are written only with its own credential                         always, at admission and in the index
 *   T5  a settled app is never absent                                                    every resolution (tier-clients.ts)
 *   T6  a settled app that the router knows is found, with its age, whatever is down     every resolution (tier-clients.ts)
 *   T7  queues and caches are bounded                                                    always
 *   T8  an invalid row stays out of the map, where its last good state stays             always; none is left: quiet
 *   T9  a publisher that lost sight of its region removes only a few rows                   always (brake-watch.ts)
 *   T10 machine updates that keep an app's class write no row of the index               quiet (run-tier-seed.ts)
 *   T11 a machine that moves between regions is never listed twice                       every resolution (tier-clients.ts)
 *   T12 the view of every router and worker lists exactly the started machines            quiet (view-watch.ts)
 *   T13 an answer of a view has every change that is older than its age                  every answer (view-watch.ts)
 *   T14 a stale worker lists what its current peers hold, and its own writes              while nothing else is wrong (stale-watch.ts)
 *   T15 no list is complete without a region that a router's stale index lacks            while nothing else is wrong (stale-watch.ts)
 */
import { compareStamps, type Stamp } from "@patina/base";
import { testPublisherConfig } from "@patina/publisher";
import type { GlobalAgent } from "../global/global-agent.ts";
import { idOf, type IndexTable } from "../global/index-table.ts";
import type { RegionSite } from "../region/region-site.ts";
import type { TierWorld } from "../world/tier-world.ts";
import { textOf } from "./truth.ts";

const QUARANTINED_MAX = 1000;

export class TierChecks {
  readonly #world: TierWorld;
  /** The state of each agent at its last check. An agent that has not changed is not checked again. */
  readonly #looked = new Map<GlobalAgent, string>();
  readonly #stamps = new WeakMap<IndexTable, Map<string, Stamp>>();

  constructor(world: TierWorld) {
    this.#world = world;
  }

  /** Checks the rules that always hold. */
  checkNow(): void {
    for (const agent of this.#world.globals.agents) {
      const { table, life } = agent;
      const state = `${life}/${table.revision}`;
      if (this.#looked.get(agent) === state) continue;
      this.#looked.set(agent, state);
      this.#checkStamps(agent);
      this.#checkMap(agent);
    }
    for (const region of this.#world.regions) this.#checkBounds(region);
  }

  #checkStamps({ index, table }: GlobalAgent): void {
    const before = this.#stamps.get(table) ?? new Map<string, Stamp>();
    this.#stamps.set(table, before);
    for (const state of table.states()) {
      const { stamp } = state;
      const id = idOf(state);
      const last = before.get(id);
      if (last !== undefined && !table.dropped.has(id) && compareStamps(stamp, last) < 0) {
        this.#world.findings.violated("T3", `${id} of global agent ${index} went back to an older stamp`);
      }
      before.set(id, stamp);
    }
  }

  #checkMap({ index, table, memoryIndex }: GlobalAgent): void {
    if (memoryIndex === undefined) return;
    const { findings } = this.#world;
    const aside = new Map(memoryIndex.quarantine.list().map((row) => [`${row.app}/${row.region}`, row]));
    for (const { app, region, class: cls } of table.placements()) {
      if (app === "forged") findings.violated("T4", `global agent ${index} has a row that its region never wrote`);
      const row = aside.get(`${String(app)}/${String(region)}`);
      const route = memoryIndex.fib.lookup(String(app)).find((each) => each.region === region);
      const lastGood = row?.lastGood as { readonly class?: string } | undefined;
      if (row !== undefined && lastGood !== undefined)
        findings.tookPath("the last good state of a row stayed in service");
      const expected = row === undefined ? cls : lastGood?.class;
      const isSense = route === undefined || route.class === "serving" || route.class === "standby";
      if (route?.class !== expected || !isSense) {
        findings.violated(
          "T8",
          `${String(app)} in ${String(region)} is ${route?.class} in map ${index}, and ${String(expected)} would be right`,
        );
      }
    }
    if (memoryIndex.quarantine.size > QUARANTINED_MAX)
      findings.violated("T7", `${memoryIndex.quarantine.size} rows are in quarantine`);
  }

  #checkBounds({ agents, name }: RegionSite): void {
    const { findings } = this.#world;
    const { appsMax } = testPublisherConfig.summary;
    for (const { publisher, nodeId } of agents) {
      if ((publisher?.counts.waiting ?? 0) > appsMax)
        findings.violated("T7", `${nodeId} has more rows on their way than apps`);
      if ((publisher?.unpublishable.size ?? 0) > 0)
        findings.tookPath("an app with a name that cannot be published was left out");
    }
    if (agents.filter(({ publisher }) => publisher?.isPublishing === true).length > 1) {
      findings.tookPath("two publishers published at once");
    }
    for (const { memoryIndex } of this.#world.globals.agents) {
      if ((memoryIndex?.fib.appCountIn(name) ?? 0) > 2 * appsMax)
        findings.violated("T7", `the index has too many rows of ${name}`);
    }
  }
}

/** Checks healed tiers. Returns nothing if the index is correct. */
export function checkTiersQuiet(world: TierWorld): string[] {
  return world.regions.flatMap((region) => {
    const summary = world.truth.summaryOf(region);
    if (summary === undefined) return [`T1: the agents of ${region.name} do not agree`];
    return world.globals.agents.flatMap((agent) => differences(region, summary, agent));
  });
}

function differences(
  region: RegionSite,
  summary: ReadonlyMap<string, string>,
  { index, table, memoryIndex }: GlobalAgent,
): string[] {
  const rows = table.placements().filter((row) => row.region === region.name);
  const indexed = new Map(rows.map(({ app, class: cls }) => [String(app), String(cls)]));
  const ghosts = [...indexed.keys()].filter((app) => !summary.has(app));
  const inDoubt = memoryIndex?.quarantine.list().filter((row) => row.region === region.name).length ?? 0;
  return [
    ...(ghosts.length > 0
      ? [`T2: global agent ${index} has ${ghosts.join(", ")} in ${region.name}, which has none`]
      : []),
    ...(ghosts.length === 0 && textOf(indexed) !== textOf(summary)
      ? [`T1: global agent ${index} has of ${region.name}: ${oneLine(indexed)}; it is: ${oneLine(summary)}`]
      : []),
    ...(inDoubt > 0 ? [`T8: global agent ${index} still keeps ${inDoubt} rows of ${region.name} out of its map`] : []),
  ];
}

function oneLine(summary: ReadonlyMap<string, string>): string {
  return textOf(summary).replaceAll("\n", ", ");
}
