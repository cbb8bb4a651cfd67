/**
 * Lets operators alert on the health warnings ("findings") that `patina status` prints. For example, an agent that is
 * not ready shows up as `patina_conditions{finding="unready-agent"}`. The metric applies the same rules as the command
 * (`judgeFleet`), but only to facts that this agent already has, so a scrape never waits for other agents.
 */
import type { Daemon } from "@patina/daemon";
import {
  type ClusterFacts,
  factsOfFleet,
  factsOfReport,
  type Finding,
  judgeFleet,
  localAppFindings,
  reportedIn,
  summariseMostlyFailing,
  tallyOf,
  flattenFindings,
} from "@patina/health";
import { Gauge } from "@prometheus-io/client";
import type { FleetOverview, RegionUnhealthyApps } from "../overview-documents.ts";
import { COUNT_EVERY_MS, REPORTED_FOR_MS } from "./down-apps-metrics.ts";
import { CachedRequest } from "./latest.ts";
import { Roster } from "./roster.ts";

export interface ExtraFacts {
  /** The region's unhealthy apps. Only the region's coordinator has them. */
  readonly hurt?: RegionUnhealthyApps | undefined;
  /** The state of each region. Only routers have this. */
  readonly regions?: readonly ClusterFacts[];
  /** The result of `backgroundLocalAppFindings`. */
  readonly ofLocalApps?: readonly Finding[] | undefined;
}

/**
 * The findings about local apps need every cluster's report, so each scrape gets the previous result, and starts the
 * next comparison. Reports are requested only while `isNeeded`, which spares a fleet without local apps.
 */
export function backgroundLocalAppFindings(
  isNeeded: () => boolean,
  overview: () => Promise<FleetOverview>,
): () => readonly Finding[] | undefined {
  const latest = new CachedRequest(
    async () => localAppFindings(factsOfFleet(await overview()).clusters),
    COUNT_EVERY_MS,
  );
  return () => {
    if (!isNeeded()) return undefined;
    void latest.refreshIfDue(0);
    return latest.ageMs < REPORTED_FOR_MS ? latest.last?.value : undefined;
  };
}

export function registerConditionsGauge(daemon: Daemon, cluster: string, extraFacts: () => ExtraFacts): void {
  new Gauge({
    name: "patina_conditions",
    help: "The findings of `patina status` that this agent sees by itself, by finding, severity and the cluster that they are about. Counts agents or apps.",
    labelNames: ["finding", "severity", "about"],
    registers: [daemon.metrics.registry],
    collect() {
      this.reset();
      const { hurt, regions = [], ofLocalApps = [] } = extraFacts();
      const ownCluster = {
        ...ownFacts(daemon, cluster),
        // `tallyOf` counts the unhealthy apps. `isWhole` is false if the lists of those apps are incomplete.
        hurt: hurt && { ...tallyOf(cluster, hurt.byCause), isWhole: hurt.isWhole },
        mostlyFailing: summariseMostlyFailing([[cluster, hurt?.impaired]]),
      };
      const findings = [...judgeFleet({ clusters: [ownCluster, ...regions] }), ...ofLocalApps];
      for (const { name, severity, cluster: about, count } of individualFindings(findings)) {
        this.inc({ finding: name, severity, about }, count);
      }
    },
  });
}

/**
 * Flattens the tree of findings, in which a finding's children are its `effects`, and leaves out summaries. The summary
 * "3 agents are not ready" has one child per agent, so counting the summary too would give 6 agents.
 */
function individualFindings(roots: readonly Finding[]): Finding[] {
  const isSummary = ({ name, count, effects }: Finding): boolean =>
    count > 1 && effects.some((child) => child.name === name);
  return flattenFindings(roots).filter((finding) => !isSummary(finding));
}

/** Describes this agent's cluster: the state of each member, and the findings that this agent reports about itself. */
function ownFacts(daemon: Daemon, cluster: string): ClusterFacts {
  const readiness = daemon.agent.readiness();
  // The roster lists the members. Its callback says whether a running member is ready (`alive`) or not (`behind`). This
  // agent knows only its own readiness, so all other members count as ready.
  const roster = new Roster(daemon, (node) => (node === daemon.nodeId && !readiness.ready ? "behind" : "alive"));
  // This callback says why a member is `behind`. Only this agent can be `behind`, so return its own reasons.
  const summary = roster.summary(() => readiness.reasons);
  const ownName = summary.by;
  const ownFindings = reportedIn(readiness).map((finding) => ({ ...finding, worker: ownName }));
  return factsOfReport(cluster, { ...summary, notices: ownFindings });
}
