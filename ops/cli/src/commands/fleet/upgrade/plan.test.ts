/** The order of an upgrade, what is left of it after an interruption, and when a unit counts as ready. */
import { must } from "@patina/base";
import { expect, test } from "vitest";
import {
  agentOf,
  clustersOf,
  CRASHING,
  DISABLED,
  NEW,
  OLD,
  OUTDATED,
  packageOf,
  RUNNING,
  STOPPED,
} from "../../../testing/upgrade-states.ts";
import {
  type Agent,
  directionOf,
  type Leases,
  type Role,
  ROLES,
  sentinelsOf,
  turnLines,
  turnsFor,
  whyRelapsed,
  whyUnready,
} from "./plan.ts";

const ALL = "install the package, restart the agent, restart the registrar";
const YOUNG = { ...RUNNING, process: { isOfInstalledPackage: true, ageMs: 900 } };

function plan(agents: readonly Agent[], target = NEW): string[] {
  return turnLines(turnsFor(agents, clustersOf(agents), target), clustersOf(agents));
}

test("routers come before workers, and a shared host installs the package once", () => {
  const routers = [1, 2].map((n) => agentOf(`global-${n}`, {}, { address: `iad-${n}.internal` }));
  expect(plan([agentOf("iad-1"), agentOf("iad-2"), agentOf("iad-3"), ...routers])).toEqual([
    "global-1 of global: install the package, restart the router",
    "global-2 of global: install the package, restart the router",
    "iad-1 of iad: restart the agent, restart the registrar",
    "iad-2 of iad: restart the agent, restart the registrar",
    `iad-3 of iad: ${ALL}`,
  ]);
});

test("failed agents come first in their cluster, and disabled ones last", () => {
  const agents = [
    agentOf("iad-1", { agent: DISABLED, registrar: STOPPED }),
    agentOf("iad-2"),
    agentOf("iad-3", {}, { readiness: undefined }),
    agentOf("iad-4", { agent: CRASHING }),
    agentOf("iad-5", { agent: STOPPED, registrar: DISABLED }),
    agentOf("iad-6", {}, { readiness: { ready: false } }),
  ];
  expect(plan(agents)).toEqual([
    `iad-4 of iad: ${ALL}`,
    "iad-5 of iad: install the package, start the agent",
    `iad-6 of iad: ${ALL}`,
    `iad-3 of iad: ${ALL}`,
    `iad-2 of iad: ${ALL}`,
    "iad-1 of iad: install the package, leave the disabled agent stopped",
  ]);
});

test("a disabled unit that is running is restarted, because it would keep the old release", () => {
  const running = { ...RUNNING, isEnabled: false };
  expect(plan([agentOf("iad-1", { agent: running, registrar: running }), agentOf("iad-2")])[0]).toContain(ALL);
});

test("the plan warns of the restart of a cluster's only agent", () => {
  expect(plan([agentOf("iad-1")])).toEqual([`iad-1 of iad: ${ALL} (iad has no other agent meanwhile)`]);
});

test.each([
  ["during the installation", { installed: { ...NEW, build: undefined } }, ALL],
  ["after the installation", { agent: OUTDATED, registrar: OUTDATED }, "restart the agent, restart the registrar"],
  ["while the agent starts", { agent: YOUNG, registrar: OUTDATED }, "wait for the agent, restart the registrar"],
  ["after the agent is ready", { registrar: OUTDATED }, "restart the registrar"],
  ["while the registrar starts", { registrar: YOUNG }, "wait for the registrar"],
])("a run that was interrupted %s is continued there", (_, host, left) => {
  const agents = [
    agentOf("iad-1", { installed: NEW }),
    agentOf("iad-2", { installed: NEW, ...host }),
    agentOf("iad-3"),
  ];
  expect(plan(agents)).toEqual([`iad-2 of iad: ${left}`, `iad-3 of iad: ${ALL}`]);
});

test.each([
  ["agent", { agent: CRASHING }],
  ["registrar", { registrar: CRASHING }],
])("a repeated run begins at the host whose %s the package has broken", (_, host) => {
  const agents = [agentOf("iad-1"), agentOf("iad-2", { installed: NEW, ...host })];
  expect(plan(agents)[0]).toMatch(/^iad-2/);
  expect(plan(agents, OLD)).toEqual([`iad-2 of iad: ${ALL}`]);
});

test("a finished fleet needs nothing, unless the package is another build of its version", () => {
  const agents = [
    agentOf("iad-1", { installed: NEW }),
    agentOf("iad-2", { installed: NEW, agent: DISABLED, registrar: DISABLED }),
  ];
  expect(plan(agents)).toEqual([]);
  expect(plan(agents, packageOf("0.8.0", "rebuilt"))).toHaveLength(2);
});

test("the direction follows from the installed and the running versions", () => {
  const installed = agentOf("iad-1", { installed: NEW }, { readiness: { ready: true, version: "0.7.0" } });
  expect(directionOf([installed], NEW)).toBe("upgrade");
  expect(directionOf([installed, agentOf("iad-2")], OLD)).toBe("downgrade");
  expect(directionOf([agentOf("iad-1")], OLD)).toBe("replace");
  expect(directionOf([agentOf("iad-1", { installed: packageOf("0.10.0") })], packageOf("0.9.0"))).toBe("downgrade");
});

function cause(role: Role, rest: Partial<Agent>, ...peers: Agent[]): string | undefined {
  const agent = agentOf("iad-1", {}, rest);
  return whyUnready(agent, role, must(clustersOf([agent, ...peers])[0], "a cluster"));
}

test("an agent is ready only once it has reached a peer, if it has a ready one", () => {
  const alone = { readiness: { ready: true, unconfirmed: true } } as const;
  expect(cause("agent", alone, agentOf("iad-2"))).toContain("has not reached any other agent");
  expect(cause("agent", alone, agentOf("iad-2", { agent: STOPPED }))).toBeUndefined();
  expect(cause("agent", { readiness: { ready: false, reasons: ["it is catching up"] } })).toBe("it is catching up");
});

test("a registrar is not ready if all its leases have expired", () => {
  expect(cause("registrar", { leases: { file: "silent" } })).toBe("it renews no lease");
  expect(cause("registrar", { leases: { file: "running", docker: "silent" } })).toBeUndefined();
});

test("a restarted registrar must renew the leases that it had, and only those", () => {
  const after = (former: Leases, leases: Leases): string | undefined => {
    const agent = agentOf("iad-1", {}, { leases });
    return whyUnready(agent, "registrar", must(clustersOf([agent])[0], "a cluster"), former);
  };
  expect(after({ file: "silent" }, { file: "silent" })).toBeUndefined();
  expect(after({ file: "running", docker: "running" }, { file: "running", docker: "silent" })).toBe(
    "it no longer renews its lease for docker",
  );
});

test.each([
  ["is still running", { ...RUNNING, restarts: 2 }, undefined],
  ["an operator has restarted", RUNNING, undefined],
  ["an operator has switched off", DISABLED, undefined],
  ["systemd has restarted", { ...RUNNING, restarts: 3 }, "has exited"],
  ["systemd is about to restart", { ...CRASHING, restarts: 2 }, "has exited"],
  ["systemd has given up", STOPPED, "has stopped"],
])("a second look at a unit that %s", (_, unit, problem) => {
  expect(whyRelapsed(unit, 2)).toBe(problem);
});

test("between turns, the oldest units of each cluster and the latest ones are looked at again", () => {
  const ready = ["iad-1", "iad-2", "iad-3", "fra-1", "fra-2", "fra-3"].flatMap((name) =>
    ROLES.map((role) => ({ name, cluster: name.slice(0, 3), role })),
  );
  expect(sentinelsOf(ready)).toEqual(ready.filter(({ name }) => ["iad-1", "fra-1", "fra-3"].includes(name)));
});
