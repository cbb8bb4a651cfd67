/** Every finding that an agent can report has one severity in the command, through a tunnel, on the page and in the metric. */
import { WholeAgent } from "@patina/daemon/testing";
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { regionalOverview } from "@patina/features/overview";
import {
  type ClusterFacts,
  factsOfFleet,
  factsOfReport,
  type FindingName,
  type FleetFacts,
  judgeFleet,
  KINDS,
  reportedIn,
  flattenFindings,
} from "@patina/health";
import { expect, onTestFinished, test } from "vitest";

/** A report has so many notices. */
const AT_ONCE = 19;

test("the command, the tunnel, the page and the metric agree on each finding's severity", async () => {
  const agent = await WholeAgent.start("CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);", {
    feature: regionalOverview,
  });
  onTestFinished(async () => agent.stop());
  const client = new PatinaClient(agent.daemon.apiUrl);
  // The judge finds the others itself, from facts that no agent reports.
  const names = (Object.keys(KINDS) as FindingName[]).filter((name) => name !== "unready-agent");
  let present: readonly FindingName[] = [];
  for (const name of names) agent.daemon.watchFinding(name, () => (present.includes(name) ? name : undefined));
  const everywhere = async () => {
    const [readiness, report, metrics] = await Promise.all([
      client.call(API.getReadiness),
      client.call(API.getClusterReport),
      client.text("/metrics"),
    ]);
    const direct: ClusterFacts = {
      cluster: "iad",
      agents: [{ name: "w", state: "running", reported: reportedIn(readiness) }],
    };
    const region = { region: "iad", grade: "fresh", heardAgeMs: 0, failure: null, report };
    const series = [...metrics.matchAll(/^patina_conditions\{finding="(.*?)",severity="(.*?)"/gm)];
    return {
      command: severitiesIn({ clusters: [direct] }),
      tunnel: severitiesIn({ clusters: [factsOfReport("iad", report)] }),
      page: severitiesIn(
        factsOfFleet({
          regions: [region],
          routers: { by: "r", workers: {}, unwell: [], notices: [], checkpoints: null },
        }),
      ),
      metric: Object.fromEntries(series.map(([, name, severity]) => [name, severity])) as unknown,
    };
  };
  for (let first = 0; first < names.length; first += AT_ONCE) {
    present = names.slice(first, first + AT_ONCE);
    const wanted = Object.fromEntries(present.map((name) => [name, KINDS[name][0]]));
    await expect
      .poll(everywhere, { timeout: 30_000, interval: 250 })
      .toEqual({ command: wanted, tunnel: wanted, page: wanted, metric: wanted });
  }
});

function severitiesIn(facts: FleetFacts): Record<string, string> {
  return Object.fromEntries(flattenFindings(judgeFleet(facts)).map(({ name, severity }) => [name, severity]));
}
