/** A finding claims about traffic only what an agent has reported. */
import { expect, test } from "vitest";
import type { AgentFacts, ClusterFacts } from "./facts.ts";
import { judgeFleet } from "./judge.ts";
import { factsOfReport } from "./reports.ts";
import { trafficOfHost, type WorkerTraffic } from "./traffic.ts";

const impactOf = (...clusters: ClusterFacts[]) => judgeFleet({ clusters })[0]?.impact;
const hostsIn = (...states: string[]) => states.map((state, at) => ({ node: `n${at}`, state }));

function impactOfDead(...traffics: (string | undefined)[]): string | undefined {
  const unwell = traffics.map((traffic, at) => ({ worker: `w${at}`, state: "dead", traffic }));
  return impactOf(factsOfReport("iad", { by: "a", workers: {}, unwell, notices: [], checkpoints: null }));
}

test.each<[Partial<WorkerTraffic>, RegExp]>([
  [{ hosts: hostsIn("doubted") }, /still in the endpoint lists, .* Removing/],
  [{ hosts: hostsIn("restarting", "gone") }, /still in the endpoint lists$/],
  [{ hosts: hostsIn("up"), avoided: "late" }, /too few other machines/],
  [{ hosts: hostsIn("silent"), out: "down" }, /only if their app has no healthy machine/],
  [{ hosts: hostsIn("stopped"), out: "left" }, /no traffic/],
  [{ hosts: hostsIn("doubted"), out: "drained" }, /no traffic/],
  [{ hosts: hostsIn("silent", "up") }, /unknown/],
  [{ hosts: hostsIn("doubted"), registrars: { file: "silent" } }, /unknown/],
])("the impact of an absent host of %j matches %s", (worker, impact) => {
  expect(impactOfDead(trafficOfHost({ out: null, registrars: {}, ...worker }, "n0"))).toMatch(impact);
});

test.each([undefined, "of-a-later-release"])("a report with the traffic %s leads to no claim", (traffic) => {
  expect(impactOfDead(traffic)).toBe("The effect on traffic is unknown");
});

test("a merged finding claims only what is true of all its workers", () => {
  expect(impactOfDead("none", "none", "none", "none")).toBe("Their machines receive no traffic");
  expect(impactOfDead("none", "none", "none", "doubted")).toContain("patina workers list --region iad");
});

test("traffic goes to other regions only if one is running, and a router has noticed the loss", () => {
  const asked = (cluster: string, state: AgentFacts["state"], reported: AgentFacts["reported"] = []): ClusterFacts => ({
    cluster,
    isAllAsked: true,
    agents: [{ name: "a", state, reported }],
  });
  const [iad, fra] = [asked("iad", "silent"), asked("fra", "running")];
  const router = asked("global", "running", [{ name: "lost-region", severity: "problem", text: "iad is lost" }]);
  for (const others of [[], [router], [fra], [asked("fra", "silent"), router]])
    expect(impactOf(iad, ...others)).toMatch(/no lookups are being answered in iad$/);
  expect(impactOf(iad, fra, router)).toContain("goes to other regions");
  expect(impactOf({ cluster: "iad", agents: [], failure: "timeout" }, fra)).toContain("goes to other regions");
});
