/**
 * `patina status` reports "emptied" apps, which have recently lost their last endpoint. This file builds the footnote
 * that names the regions which could not be checked for such apps.
 */
import { type Finding, uncheckedText, type UnhealthyApps } from "@patina/health";
import { pc } from "../colours.js";
import type { ClusterStatus } from "./status-cluster.js";

const WHOLE_FLEET_UNCHECKED = { region: "this fleet", reason: "the router that answered runs an older release" };

/** Both a router and the regions themselves can report that a region was not checked. */
export function uncheckedRegionsText(
  statuses: readonly ClusterStatus[],
  routerReport: UnhealthyApps | undefined,
  findings: readonly Finding[],
): string {
  // A router of an older release checks no region, and omits `emptied` from its report.
  const fromRouter = routerReport === undefined ? [] : (routerReport.emptied?.unchecked ?? [WHOLE_FLEET_UNCHECKED]);
  const fromRegions = statuses.flatMap(({ facts }) => facts.emptied?.unchecked ?? []);
  // An unreachable region is left out here, because it is already reported as a finding.
  const lostRegions = findings.filter(({ name }) => name === "lost-region").map(({ cluster }) => cluster);
  const unchecked = [...fromRouter, ...fromRegions].filter(({ region }) => !lostRegions.includes(region));
  return unchecked.length === 0 ? "" : `${pc.dim(`${uncheckedText(unchecked)}.`)}\n`;
}
