/** What keeps an upgrade or a downgrade from going on. */
import { AppError, must } from "@patina/base";
import { expect, test } from "vitest";
import { agentOf, clustersOf, CRASHING, DISABLED, NEW, OLD, packageOf } from "../../../testing/upgrade-states.ts";
import { type Agent, type ClusterState, type Member, turnsFor } from "./plan.ts";
import {
  areNeighbours,
  combined,
  failedCheckpoint,
  hasFailedRestore,
  lastHealthyAgent,
  rejectedSettings,
  skippedRelease,
  unfinishedRestore,
  unsupportedHosts,
  unsupportedPackage,
} from "./refusals.ts";

test.each([
  ["0.6.0", "0.6.9", true],
  ["0.6.3", "0.7.0", true],
  ["0.9.0", "0.10.1", true],
  ["0.12.0", "1.0.0", true],
  ["0.5.0", "0.7.0", false],
  ["0.12.0", "1.1.0", false],
  ["1.0.0", "3.0.0", false],
])("%s and %s may run together: %s", (one, other, expected) => {
  expect([areNeighbours(one, other), areNeighbours(other, one)]).toEqual([expected, expected]);
});

test("no release may be skipped by an installed package, a running agent or a skipped one", () => {
  const stopped = agentOf("iad-1", { installed: OLD, agent: DISABLED });
  const notRestarted = agentOf("iad-2", { installed: NEW }, { readiness: { ready: true, version: "0.7.0" } });
  const agents = [stopped, notRestarted, agentOf("iad-3", { installed: NEW })];
  const clusters = clustersOf(agents, { name: "enrolled", readiness: { ready: true, version: "0.7.1" } });
  expect(skippedRelease(agents, clusters, packageOf("0.9.0"))?.message).toMatch(
    /iad-1 \(0.7.0\), iad-2 \(0.7.0\).* enrolled \(0.7.1\)$/,
  );
  expect(skippedRelease(agents, clusters, NEW)).toBeUndefined();
});

test("a package before 0.7.0 is refused, although it is a neighbour of the hosts' release", () => {
  expect(unsupportedPackage(packageOf("0.6.9"))).toMatchObject({
    code: "upgrade-refused",
    hint: expect.stringContaining("the `patina` command of 0.7.0"),
  });
  expect([OLD, NEW].map(unsupportedPackage)).toEqual([undefined, undefined]);
});

test("a host before 0.7.0 is refused, whether it is stopped, not yet restarted, or skipped", () => {
  const stopped = agentOf("iad-1", { installed: packageOf("0.6.0"), agent: DISABLED });
  const notRestarted = agentOf("iad-2", {}, { readiness: { ready: true, version: "0.6.0" } });
  const agents = [stopped, notRestarted, agentOf("iad-3")];
  const clusters = clustersOf(agents, { name: "enrolled", readiness: { ready: true, reasons: [] } });
  expect(unsupportedHosts(agents, clusters)).toMatchObject({
    code: "upgrade-refused",
    message: expect.stringMatching(/: iad-1 \(0.6.0\), iad-2 \(0.6.0\).* enrolled \(unknown version\)$/),
    hint: expect.stringContaining("First upgrade them to 0.7.0"),
  });
});

test("a host is not taken for an old one because it is down, or hides its version from the caller", () => {
  const agents = [agentOf("iad-1"), agentOf("iad-2", { installed: NEW })];
  const skipped = [
    { name: "down", readiness: undefined },
    { name: "discreet", readiness: { ready: true } },
  ];
  expect(unsupportedHosts(agents, clustersOf(agents, ...skipped))).toBeUndefined();
});

test.each([
  ["0.7.0", "store-failed", "the database is damaged: rows of t do not add up to its digest", true],
  ["0.7.0", "divergence", "no checkpoint is taken: member 1 has the same versions but different rows", true],
  ["0.7.0", "store-failed", "the database is damaged: page 3 is never used", false],
  ["0.8.0", "divergence", "no checkpoint is taken: member 1 has the same versions but different rows", false],
] as const)("at %s, a checkpoint fails with %s (%s); equal keys are named: %s", (version, code, message, isNamed) => {
  const [cluster] = clustersOf([agentOf("iad-1", {}, { readiness: { ready: true, version } })]);
  const error = failedCheckpoint(must(cluster, "a cluster"), new AppError(code, message));
  expect([error.code, error.message.includes("equal keys")]).toEqual([code, isNamed]);
  expect(error.hint).toContain("`--without-checkpoint iad`");
});

test("a restore in any cluster is an obstacle", () => {
  const clusters = clustersOf([agentOf("iad-1"), agentOf("fra-1")]);
  expect(unfinishedRestore(clusters)).toBeUndefined();
  const restoring = clusters.map((it) => ({ ...it, isRestoring: it.cluster === "fra" }));
  expect(unfinishedRestore(restoring)?.message).toBe("a restore of fra is unfinished");
});

test("only a restore that has failed on agents without turns may be repaired by a package", () => {
  const clusterOf = (...agents: [version: string, finding: string][]): ClusterState => ({
    cluster: "iad",
    isRestoring: true,
    members: agents.map(([version, name]) => ({
      name,
      readiness: { ready: true, version, findings: [{ name, severity: "problem", text: "" }] },
    })),
  });
  const failed = clusterOf(["0.8.0", "blocked-restore"]);
  expect([failed, clusterOf(["0.8.1", "unsaved-rows"])].map(hasFailedRestore)).toEqual([true, true]);
  expect(unfinishedRestore([failed])?.hint).toContain("--despite-failed-restore");
  expect(unfinishedRestore([failed], ["iad"])).toBeUndefined();

  const others = [
    clusterOf(["0.8.0", "rolled-back-rows"]),
    clusterOf(["0.7.0", "blocked-restore"]),
    clusterOf(["0.8.0", "blocked-restore"], ["0.7.0", "left-behind"]),
  ];
  expect(others.filter(hasFailedRestore)).toEqual([]);
  expect(unfinishedRestore(others)?.hint).not.toContain("--despite-failed-restore");
});

function obstacle(agents: readonly Agent[], ...skipped: Member[]): string | undefined {
  const clusters = clustersOf(agents, ...skipped);
  return lastHealthyAgent(turnsFor(agents, clusters, NEW), must(clusters[0], "a cluster"))?.message;
}

test("the last healthy agent is not restarted while others are down", () => {
  const message = "iad-1 is the last healthy agent of iad, because these are down: iad-2";
  expect(obstacle([agentOf("iad-1")], { name: "iad-2", readiness: undefined })).toBe(message);
  expect(obstacle([agentOf("iad-1"), agentOf("iad-2", { agent: DISABLED })])).toBe(message);
});

test("it is restarted if it is the only agent, or if another one is ready by then", () => {
  expect(obstacle([agentOf("iad-1")])).toBeUndefined();
  expect(obstacle([agentOf("iad-1")], { name: "enrolled", readiness: { ready: true } })).toBeUndefined();
  expect(obstacle([agentOf("iad-1"), agentOf("iad-2", { agent: CRASHING })])).toBeUndefined();
  expect(obstacle(["iad-1", "iad-2"].map((name) => agentOf(name, { agent: CRASHING })))).toBeUndefined();
});

test("running agents are not taken for failed ones because the workstation cannot reach them", () => {
  const agents = ["iad-1", "iad-2"].map((name) => agentOf(name, {}, { readiness: undefined }));
  expect(obstacle(agents)).toContain("iad-1 is running, but");
});

test("a refusal names all obstacles at once", () => {
  const rejections = [{ address: "iad-1.internal", text: "iad.local.toml:1: unknown key later" }];
  const restoring = { cluster: "fra", members: [], isRestoring: true };
  const error = combined([rejectedSettings(rejections, OLD), unfinishedRestore([restoring])]);
  expect(error).toMatchObject({ code: "upgrade-refused", hint: expect.stringMatching(/Nothing was changed.$/) });
  expect(error?.message).toMatch(/iad-1.internal: iad.local.toml:1: unknown key later\na restore of fra/);
  expect(combined([rejectedSettings([], OLD), unfinishedRestore([])])).toBeUndefined();
});
