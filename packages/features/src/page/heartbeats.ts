/** What a router knows of a region without asking it. */
import { defaultRouterConfig, gradeOf, type Rib } from "@patina/placement";
import { systemNow } from "@patina/system";
import type { RegionOverview } from "./documents.js";

export function heartbeatOf(rib: Rib, region: string): Pick<RegionOverview, "grade" | "heardAgeMs"> {
  const state = rib.regions.get(region);
  const { grade, ageMs } = gradeOf(state, systemNow(), defaultRouterConfig);
  return { grade, heardAgeMs: state === undefined ? null : Math.round(ageMs) };
}
