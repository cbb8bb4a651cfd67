/** Supplies the dashboard and `patina status` with what a router knows about the fleet. */
import { defaultRouterConfig, gradeOf } from "@patina/placement";
import { systemNow } from "@patina/system";
import type { GlobalContext } from "../context.ts";
import { FleetLocalApps } from "./fleet-local-apps.ts";
import type { FleetSource } from "./fleet-source.ts";
import type { Overview } from "./overview.ts";

export function routerSource(
  { daemon, memoryIndex, regions, agents, index }: GlobalContext,
  ownOverview: Overview,
): FleetSource {
  return {
    regions,
    agents,
    index,
    map: memoryIndex.fib,
    localApps: new FleetLocalApps(daemon),
    // The regions whose apps are in `map`.
    indexedRegions: () => regions().filter((region) => memoryIndex.regions.has(region)),
    knownStateOf(region) {
      const state = memoryIndex.regions.get(region);
      const { generation = 0, location = null } = state ?? {};
      // The grade is `fresh`, `stale` or `expired`, according to the heartbeat's age.
      const { grade, ageMs } = gradeOf(state, systemNow(), defaultRouterConfig);
      return { generation, location, grade, heardAgeMs: state === undefined ? null : Math.round(ageMs) };
    },
    async routers() {
      const reporter = await ownOverview.reporter();
      return { ...reporter.report(false), events: reporter.events() }; // `false` asks only for the summary.
    },
  };
}
