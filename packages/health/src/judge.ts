/**
 * Turns the facts gathered about a fleet into a sorted list of findings: unhealthy apps (`hurt` in the facts), and the
 * problems, warnings and notes of each cluster. `patina status`, the dashboard and the metric `patina_conditions` all
 * show this result, and have no rules of their own.
 */
import { reportsFailingApps, unhealthyAppFindings } from "./app-findings.ts";
import { nestUnderCauses, severityRank } from "./causes.ts";
import { findingsOfCluster } from "./conditions.ts";
import { emptiedAppFindings } from "./emptied.ts";
import { type FleetFacts, GLOBAL } from "./facts.ts";
import { type Finding, findingOf } from "./finding.ts";
import { mostlyFailingFindings } from "./impaired.ts";
import { KINDS } from "./kinds.ts";
import { localAppFindings } from "./local-app-findings.ts";
import { routerPlacementFindings } from "./router-placement.ts";
import { withFailover } from "./traffic.ts";

const POSITION_BY_KIND = new Map(Object.keys(KINDS).map((name, position) => [name, position]));
const FIRST_POSITION = -1;
const LAST_POSITION = POSITION_BY_KIND.size;

/** Returns all findings. Unhealthy apps come first, followed by their possible causes in order of severity. */
export function judgeFleet(fleet: FleetFacts): Finding[] {
  const clusterFindings = sortedClusterFindings(fleet);
  const problems = clusterFindings.filter(({ severity }) => severity === "problem");
  const warningsAndNotes = clusterFindings.slice(problems.length);
  // A platform that is always deploying, or that scales apps to zero, always has some of these notes, so they must not
  // push a problem off the first screen.
  const appNotes = [
    ...mostlyFailingFindings(GLOBAL, fleet.hurt?.mostlyFailing),
    ...fleet.clusters.flatMap(({ cluster, mostlyFailing }) => mostlyFailingFindings(cluster, mostlyFailing)),
    ...emptiedAppFindings(GLOBAL, fleet.hurt?.emptied),
    ...fleet.clusters.flatMap(({ cluster, emptied }) => emptiedAppFindings(cluster, emptied)),
  ];
  return [...unhealthyAppFindings(fleet), ...problems, ...appNotes, ...warningsAndNotes];
}

/**
 * Returns the findings to show to people, for whom one outage is one warning. The region's `failing-apps` is left out
 * instead of nested under the finding about the same apps, because scripts look for it in the region's own list.
 */
export function findingsForPeople(fleet: FleetFacts): Finding[] {
  return judgeFleet(fleet).filter(
    ({ name, cluster }) => name !== "failing-apps" || !reportsFailingApps(fleet, cluster),
  );
}

/** The findings about clusters and their agents, most severe first. Each has those that it causes nested under it. */
function sortedClusterFindings(fleet: FleetFacts): Finding[] {
  const { clusters } = fleet;
  const all = [
    ...clusters.flatMap(findingsOfCluster),
    ...uncountedAppFindings(fleet),
    ...routerPlacementFindings(clusters),
    ...localAppFindings(clusters),
  ];
  const clusterNames = clusters.map(({ cluster }) => cluster);
  const topLevel = withFailover(nestUnderCauses(all, clusterNames), clusters);
  return topLevel.sort((a, b) => severityRank(a) - severityRank(b) || positionInSeverity(a) - positionInSeverity(b));
}

/** One note for each region whose count of unhealthy apps is incomplete. */
function uncountedAppFindings({ clusters, hurt: fleetSummary }: FleetFacts): Finding[] {
  return clusters.flatMap(({ cluster, hurt: regionalList }) => {
    // The fleet-wide summary names those regions. Without it, the region's own list says so.
    const isUncounted = fleetSummary ? fleetSummary.uncounted.includes(cluster) : regionalList?.isWhole === false;
    if (!isUncounted) return [];
    return findingOf("uncounted-apps", cluster, {
      detail: "More apps may be unhealthy there",
      text: `${cluster} has not counted all its apps, so more of them may be unhealthy`,
    });
  });
}

/** Findings of equal severity follow the order of the catalogue `KINDS`, with unknown kinds last. */
function positionInSeverity({ name, cluster, subject }: Finding): number {
  // The loss of a whole region explains more than any single agent's finding.
  if (name === "lost-region" && subject === cluster) return FIRST_POSITION;
  return POSITION_BY_KIND.get(name) ?? LAST_POSITION;
}
