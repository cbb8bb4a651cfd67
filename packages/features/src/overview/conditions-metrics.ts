/** The metric `patina_conditions`: the judge's findings about what this agent knows by itself. A scrape makes it ask nobody. */
import type { Daemon } from "@patina/daemon";
import { type ClusterFacts, factsOfReport, judgeFleet, reportedIn, tallyOf, withEffects } from "@patina/health";
import { Gauge } from "prom-client";
import type { RegionHurtApps } from "../overview-documents.js";
import { Roster } from "./roster.js";

export interface KnownBesides {
  /** At the agent that counts its region's machines. */
  readonly hurt?: RegionHurtApps | undefined;
  /** At a router. */
  readonly regions?: readonly ClusterFacts[];
}

export function watchConditions(daemon: Daemon, cluster: string, besides: () => KnownBesides): void {
  new Gauge({
    name: "patina_conditions",
    help: "The findings of `patina status` that this agent sees by itself, by finding, severity and the cluster that they are about. Counts agents or apps.",
    labelNames: ["finding", "severity", "about"],
    registers: [daemon.metrics.registry],
    collect() {
      this.reset();
      const { hurt, regions = [] } = besides();
      const own = {
        ...ownFacts(daemon, cluster),
        hurt: hurt && { ...tallyOf(cluster, hurt.byCause), isWhole: hurt.isWhole },
      };
      for (const { name, severity, cluster: about, count, effects } of withEffects(
        judgeFleet({ clusters: [own, ...regions] }),
      )) {
        // A finding that sums up several agents has each of them among its effects.
        const isSum = count > 1 && effects.some((it) => it.name === name);
        if (!isSum) this.inc({ finding: name, severity, about }, count);
      }
    },
  });
}

function ownFacts(daemon: Daemon, cluster: string): ClusterFacts {
  const readiness = daemon.agent.readiness();
  const roster = new Roster(daemon, (node) => (node === daemon.nodeId && !readiness.ready ? "behind" : "alive"));
  const summary = roster.summary(() => readiness.reasons);
  const notices = reportedIn(readiness).map((it) => ({ ...it, worker: summary.by }));
  return factsOfReport(cluster, { ...summary, notices });
}
