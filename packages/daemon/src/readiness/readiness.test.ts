/** The answer of `/readyz`. */
import { AppError, CURRENT_REPLICA, replicaStateOf } from "@patina/base";
import { monotonicMs } from "@patina/system";
import { expect, test } from "vitest";
import { readinessOf } from "./readiness.ts";

const owners = { self: { worker: "iad-1" } };
let setup: Parameters<typeof readinessOf>[3] = { found: new Map() };

function driverWith(signals: Partial<typeof CURRENT_REPLICA>): Parameters<typeof readinessOf>[0] {
  const member = { nodeId: "a", boot: 1, incarnation: 0, address: "a:1", meta: { api: "" } };
  const members = (["alive", "alive", "dead"] as const).map((state) => ({ ...member, state }));
  const agent = { isDiskUnconfirmed: false, members: () => members };
  return { agent, replica: replicaStateOf({ ...CURRENT_REPLICA, ...signals }), duplicateNodeError: undefined };
}

function readiness(hasSynced: boolean, unadopted?: Error, doubled?: AppError): unknown {
  const schemas = { migrationError: unadopted } as Parameters<typeof readinessOf>[1]["schemas"];
  return readinessOf(
    { ...driverWith({ hasSynced: () => hasSynced }), duplicateNodeError: doubled },
    { cluster: { name: "iad" }, owners, schemas },
    hasSynced ? [] : ["it lags"],
    setup,
  );
}

test("an agent is ready without reasons against it, and lists all of them otherwise", () => {
  expect(readiness(true)).toEqual({ ready: true, reasons: [] });
  expect(readiness(false, new AppError("schema-conflict", "a column is there twice"))).toEqual({
    ready: false,
    reasons: [
      "not caught up with any peer since the start",
      "this agent cannot apply the cluster's schema: a column is there twice",
      "it lags",
    ],
  });
});

test("a stuck agent without any stream says for how long it has been cut off", () => {
  const staleSinceMs = (): number => monotonicMs() - 40_000;
  const driver = driverWith({ isStuck: () => true, hasLowestId: () => false, staleSinceMs });
  const store = { cluster: { name: "iad" }, owners, schemas: { migrationError: undefined } };
  expect(readinessOf(driver, store, [], { found: new Map() })).toEqual({
    ready: false,
    reasons: ["cut off for 40 s: 2 members are up, and none is connected"],
  });
});

test("a replaced agent gives only that reason, with a stable code and a remedy", () => {
  const doubled = new AppError("member-doubled", "another agent runs as this node", { hint: "Stop the copy." });
  expect(readiness(false, undefined, doubled)).toEqual({
    ready: false,
    reasons: ["another agent runs as this node"],
    code: "member-doubled",
    hint: "Stop the copy.",
  });
});

test("faults of the setup are warnings, and leave the agent ready", () => {
  setup = { found: new Map([["silent-seeds", "no answer from these seeds"]]) };
  expect(readiness(true)).toEqual({
    ready: true,
    reasons: [],
    warnings: ["no answer from these seeds"],
    findings: [
      {
        name: "silent-seeds",
        severity: "warning",
        text: "no answer from these seeds",
        impact: "Traffic is not affected as long as the agent reaches the rest of its cluster",
        remedy: "Check gossip.seeds, and that the gossip port is open",
        runbook: "ops/guide/operate/sizing.md#ports",
      },
    ],
  });
});

test("a change in quarantine is a problem for `patina status`, and leaves the agent ready", () => {
  const driver = driverWith({});
  const store = { cluster: { name: "iad" }, owners, schemas: { migrationError: undefined } };
  const named = ["2 changes"];
  expect(readinessOf(driver, store, [], { found: new Map([["quarantined-changes", "2 changes"]]) })).toMatchObject({
    ready: true,
    warnings: named,
    problems: named,
  });
});
