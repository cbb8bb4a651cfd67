/**
 * Exports the metric `patina_conditions`, which makes the findings of `patina status` available for alerting. It
 * applies the same rules as that command (`judgeFleet`), but only to facts that this agent already has. A scrape
 * therefore causes no requests to other agents.
 */
import type { Daemon } from "@patina/daemon";
import { type ClusterFacts, factsOfReport, judgeFleet, reportedIn, tallyOf, withEffects } from "@patina/health";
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
        hurt: hurt && { ...tallyOf(cluster, hurt.byCause), isWhole: hurt.isWhole },
      };
      // Findings form a tree. A finding's `effects` are those that it causes, and the same finding at other agents.
      // `withEffects` flattens the tree.
      const findings = withEffects(judgeFleet({ clusters: [ownCluster, ...regions] }));
      for (const { name, severity, cluster: about, count, effects } of findings) {
        // Skip a finding that summarises several agents. Each agent is also among its effects, and would count twice.
        const isSum = count > 1 && effects.some((it) => it.name === name);
        if (!isSum) this.inc({ finding: name, severity, about }, count);
      }
    },
  });
}

/** Describes this agent's cluster. Only this agent's readiness is known, so other running members count as healthy. */
function ownFacts(daemon: Daemon, cluster: string): ClusterFacts {
  const readiness = daemon.agent.readiness();
  const roster = new Roster(daemon, (node) => (node === daemon.nodeId && !readiness.ready ? "behind" : "alive"));
  const summary = roster.summary(() => readiness.reasons);
  const notices = reportedIn(readiness).map((it) => ({ ...it, worker: summary.by }));
  return factsOfReport(cluster, { ...summary, notices });
}
