/**
 * Lets operators alert on the health warnings ("findings") that `patina status` prints. For example, an agent that is
 * not ready shows up as `patina_conditions{finding="unready-agent"}`. The metric applies the same rules as the command
 * (`judgeFleet`), but only to facts that this agent already has, so a scrape causes no requests to other agents.
 */
import type { Daemon } from "@patina/daemon";
import {
  type ClusterFacts,
  factsOfReport,
  type Finding,
  judgeFleet,
  reportedIn,
  tallyOf,
  withEffects,
} from "@patina/health";
import { Gauge } from "prom-client";
import type { RegionUnhealthyApps } from "../overview-documents.js";
import { Roster } from "./roster.js";

export interface ExtraFacts {
  /** The region's unhealthy apps. Only the region's coordinator has them. */
  readonly hurt?: RegionUnhealthyApps | undefined;
  /** The state of each region. Only routers have this. */
  readonly regions?: readonly ClusterFacts[];
}

export function watchConditions(daemon: Daemon, cluster: string, extraFacts: () => ExtraFacts): void {
  new Gauge({
    name: "patina_conditions",
    help: "The findings of `patina status` that this agent sees by itself, by finding, severity and the cluster that they are about. Counts agents or apps.",
    labelNames: ["finding", "severity", "about"],
    registers: [daemon.metrics.registry],
    collect() {
      this.reset();
      const { hurt, regions = [] } = extraFacts();
      const ownCluster = {
        ...ownFacts(daemon, cluster),
        // Summarise the lists of unhealthy apps. `isWhole` says whether those lists are complete.
        hurt: hurt && { ...tallyOf(cluster, hurt.byCause), isWhole: hurt.isWhole },
      };
      const findings = judgeFleet({ clusters: [ownCluster, ...regions] });
      for (const { name, severity, cluster: about, count } of individualFindings(findings)) {
        this.inc({ finding: name, severity, about }, count);
      }
    },
  });
}

/**
 * Flattens the tree of findings, in which a finding's children are called its `effects`. A parent is either the cause
 * of its children, or a summary such as "3 agents are not ready" with one child per agent. Summaries are left out,
 * because their agents would count twice.
 */
function individualFindings(roots: readonly Finding[]): Finding[] {
  const isSummary = ({ name, count, effects }: Finding): boolean =>
    count > 1 && effects.some((child) => child.name === name);
  return withEffects(roots).filter((finding) => !isSummary(finding));
}

/** Describes this agent's cluster: the state of each member, and the findings that this agent reports about itself. */
function ownFacts(daemon: Daemon, cluster: string): ClusterFacts {
  const readiness = daemon.agent.readiness();
  // The roster lists the members, and asks whether each running one is ready (`alive`) or not (`behind`). Only this
  // agent's readiness is known, so all others count as ready.
  const roster = new Roster(daemon, (node) => (node === daemon.nodeId && !readiness.ready ? "behind" : "alive"));
  // The callback says why a member is not ready, and that member can only be this agent.
  const summary = roster.summary(() => readiness.reasons);
  const ownName = summary.by;
  const ownFindings = reportedIn(readiness).map((finding) => ({ ...finding, worker: ownName }));
  return factsOfReport(cluster, { ...summary, notices: ownFindings });
}
