/**
 * Provides the overview feature, which serves the dashboard and `patina status`, with a router's knowledge of the
 * fleet. Regions and apps come from the router's in-memory copy of the global index (`rib`), whose `fib` maps each app
 * to its regions. `standalone-source.ts` is the equivalent for a fleet without routers.
 */
import { defaultRouterConfig, gradeOf } from "@patina/placement";
import { systemNow } from "@patina/system";
import type { GlobalContext } from "../context.js";
import type { FleetSource } from "./fleet-source.js";
import type { Overview } from "./overview.js";

export function routerSource({ rib, regions, agents, index }: GlobalContext, ownOverview: Overview): FleetSource {
  return {
    regions,
    agents,
    index,
    map: rib.fib,
    indexedRegions: () => regions().filter((region) => rib.regions.has(region)),
    knownStateOf(region) {
      const state = rib.regions.get(region);
      const { generation = 0, location = null } = state ?? {};
      const { grade, ageMs } = gradeOf(state, systemNow(), defaultRouterConfig);
      return { generation, location, grade, heardAgeMs: state === undefined ? null : Math.round(ageMs) };
    },
    async routers() {
      const reporter = await ownOverview.reporter();
      return { ...reporter.report(false), events: reporter.events() };
    },
  };
}
