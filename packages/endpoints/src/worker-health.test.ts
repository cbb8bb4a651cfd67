/** When the machines of a worker count as unreachable. */
import { beforeEach, describe, expect, test } from "vitest";
import type { ProbeVerdict } from "./host-probes.ts";
import type { AgentSeen } from "./host-states.ts";
import type { Roll } from "./router-rolls.ts";
import { type Witnesses, WorkerHealth } from "./worker-health.ts";

let health: WorkerHealth;
beforeEach(() => (health = new WorkerHealth()));

/** The agents a, b, c, …, each with a worker of its own name in capitals. */
const seen = (...states: AgentSeen["state"][]): AgentSeen[] =>
  states.map((state, i) => ({ node: "abcdef"[i] ?? "", worker: "ABCDEF"[i], state, isEnlisted: true }));
const downAt = (nowMs: number, agents: AgentSeen[]): string[] =>
  [...health.evaluate(agents, nowMs)].map(([worker, { state }]) => `${worker} ${state}`);

describe("a worker", () => {
  test("is down while its agent is dead, and up again at once", () => {
    expect(downAt(0, seen("alive", "suspect", "alive"))).toEqual([]);
    expect(downAt(1, seen("alive", "dead", "alive"))).toEqual(["B dead"]);
    expect(downAt(2, seen("alive", "alive", "alive"))).toEqual([]);
  });

  test("is down a minute after its agent left, since a restart is shorter", () => {
    expect(downAt(1000, seen("alive", "left"))).toEqual([]);
    expect(downAt(60_999, seen("alive", "left"))).toEqual([]);
    expect(downAt(61_000, seen("alive", "left"))).toEqual(["B left"]);
    expect(downAt(62_000, seen("alive", "alive"))).toEqual([]);
    expect(downAt(63_000, seen("alive", "left"))).toEqual([]);
  });

  test("that a restore has dropped gets time to return, and none if it is not awaited", () => {
    const dropped = (awaitedForMs?: number, state?: "dead"): AgentSeen[] => [
      ...seen("alive"),
      { node: "b", worker: "B", state, isEnlisted: false, awaitedForMs },
    ];
    expect(downAt(0, dropped(19_999))).toEqual([]);
    for (const agents of [dropped(20_000), dropped(undefined), dropped(0, "dead")])
      expect(health.evaluate(agents, 0).get("B")).toMatchObject({ exclusion: "evicted" });
  });

  test("is down if nobody has heard of its agent for a while", () => {
    expect(downAt(0, seen("alive", "alive", undefined))).toEqual([]);
    expect(downAt(20_000, seen("alive", "alive", undefined))).toEqual(["C dead"]);
  });

  test("is up if one of its agents is, as after a replacement of the node", () => {
    const replaced: AgentSeen = { node: "z", worker: "B", state: "alive", isEnlisted: true };
    expect(downAt(0, [...seen("alive", "dead", "alive"), replaced])).toEqual([]);
  });
});

test.each<[AgentSeen["state"][], string[]]>([
  [["alive", "dead"], ["B dead"]],
  [["alive", "dead", "dead"], []],
  [
    ["alive", "alive", "dead", "dead"],
    ["C dead", "D dead"],
  ],
  [["alive", "alive", "dead", "dead", "dead"], []],
])("an agent that sees fewer than half of its region marks no worker: %j", (states, down) => {
  expect(downAt(0, seen(...states))).toEqual(down);
});

test("an agent that a clone has displaced is cut off, and does not mark its only peer as down", () => {
  const agents = seen("alive", "dead").map((agent, i) => ({ ...agent, isContested: i === 0 }));
  expect([downAt(0, agents), downAt(120_000, agents), health.reach.minoritySinceMs]).toEqual([[], [], 0]);
});

test("evicted agents do not count as part of the region, and their workers are down", () => {
  const evicted = seen("alive", "dead", "dead", "dead").map((agent, i) => ({ ...agent, isEnlisted: i === 0 }));
  expect(downAt(0, evicted)).toEqual(["B dead", "C dead", "D dead"]);
});

test("an evicted agent's worker is down at once, also for an agent that has just started", () => {
  const evicted = seen("alive", "left", undefined).map((agent, i) => ({ ...agent, isEnlisted: i === 0 }));
  expect(downAt(0, evicted)).toEqual(["B left", "C dead"]);
});

test("an evicted worker that returns stays down until its changes have arrived, and its host is not missed", () => {
  const b = (more: Partial<AgentSeen>): AgentSeen[] => [
    ...seen("alive"),
    { node: "b", worker: "B", state: "alive", isEnlisted: false, isBehind: true, ...more },
  ];
  expect(downAt(0, b({}))).toEqual([]); // A new host has no old rows.
  expect(downAt(1, b({ state: "dead" }))).toEqual(["B dead"]);
  expect([downAt(2, b({})), downAt(3, b({ isEnlisted: true }))]).toEqual([["B dead"], ["B dead"]]);
  expect([health.mayChangeWithTime, health.absenceOf("b")]).toEqual([true, undefined]);
  expect([downAt(4, b({ isBehind: false })), downAt(5, b({}))]).toEqual([[], []]);
});

test("a death is noticed after most of the region has left in order", () => {
  expect(downAt(0, seen("left", "left", "left", "alive", "alive", "dead"))).toEqual(["F dead"]);
});

test("an agent that may be cut off still knows the departures and evictions that its region has recorded", () => {
  const more: Partial<AgentSeen>[] = [{}, {}, {}, { departure: { how: "left", agoMs: 60_000 } }, { isEnlisted: false }];
  const agents = seen("alive", "dead", "dead", undefined, undefined).map((agent, i) => ({ ...agent, ...more[i] }));
  expect([...health.evaluate(agents, 0)].map(([worker, { exclusion }]) => `${worker} ${exclusion}`)).toEqual([
    "D left",
    "E evicted",
  ]);
});

test("a worker that was dead before this agent's restart stays down until it is heard", () => {
  const wasDead = (agents: AgentSeen[]): AgentSeen[] => agents.map((agent) => ({ ...agent, wasDead: true }));
  expect(downAt(0, wasDead(seen("alive", undefined)))).toEqual(["B dead"]);
  expect(downAt(1, wasDead(seen("alive", "alive")))).toEqual([]);
});

test("a former name is down, until another agent takes it", () => {
  const former: AgentSeen = { node: "a/B", worker: "B", state: undefined, isEnlisted: false, isFormerName: true };
  expect(health.evaluate([...seen("alive"), former], 0).get("B")?.exclusion).toBe("renamed");
  expect(downAt(0, [...seen("alive", "alive"), former])).toEqual([]);
  expect(health.evaluate([...seen("alive", "dead"), former], 0).get("B")).toMatchObject({ exclusion: undefined });
});

describe("probes of the API port", () => {
  const withVerdicts = (verdicts: Record<string, ProbeVerdict>, roll?: Roll): Witnesses => ({
    probeVerdictOf: (node) => verdicts[node],
    askRouters: () => roll,
  });
  const statesAt = (nowMs: number, agents: AgentSeen[], witnesses: Witnesses): unknown[] => {
    health.evaluate(agents, nowMs, witnesses);
    return agents.map(({ node }) => health.stateOf(node));
  };

  test("choose between doubted and silent in a minority, and cause no absence", () => {
    const witnesses = withVerdicts({ b: "replies", c: "unanswered" });
    expect(statesAt(0, seen("alive", "dead", "dead"), witnesses)).toEqual(["up", "doubted", "silent"]);
    expect([health.absenceOf("c"), health.reach.minoritySinceMs]).toEqual([undefined, 0]);
    expect(health.definitelyDownNodes).toEqual(["c"]);
  });

  test("keep the other half listed, without making this agent a minority", () => {
    expect(statesAt(0, seen("alive", "dead"), withVerdicts({ b: "replies" }))).toEqual(["up", "doubted"]);
    expect(health.reach.minoritySinceMs).toBeUndefined();
    expect(statesAt(1, seen("alive", "dead"), withVerdicts({ b: "unanswered" }))).toEqual(["up", "silent"]);
  });

  test("are neither wanted nor heeded in a majority", () => {
    const states = statesAt(0, seen("alive", "alive", "dead"), withVerdicts({ c: "replies" }));
    expect([states, health.reach.hostsToProbe]).toEqual([["up", "up", "silent"], []]);
  });

  test.each([
    ["a reply", withVerdicts({ c: "replies" })],
    ["a roll", withVerdicts({}, { nodes: ["a", "c"], isWhole: true })],
  ])("%s brings a departed host back only if the majority is lost by more than a suspicion", (_, witnesses) => {
    const withPeer = (state: AgentSeen["state"]): AgentSeen[] => [
      ...seen("alive", state),
      { node: "c", worker: "C", state: "dead", isEnlisted: true, departure: { how: "dead", agoMs: 60_000 } },
    ];
    expect(statesAt(0, withPeer("alive"), witnesses)).toEqual(["up", "up", "silent"]);
    for (const nowMs of [1000, 2000])
      expect(statesAt(nowMs, withPeer("suspect"), witnesses)).toEqual(["up", "up", "silent"]);
    expect(statesAt(6000, withPeer("dead"), witnesses)[2]).toBe("doubted");
  });

  test("that prove nothing leave a silent host out when the majority is lost", () => {
    const witnesses = withVerdicts({});
    statesAt(0, seen("alive", "alive", "dead"), witnesses);
    expect(statesAt(1000, seen("alive", "dead", "dead"), witnesses)).toEqual(["up", "doubted", "silent"]);
  });

  test("shorten no grace period, and declare no suspect dead", () => {
    const witnesses = withVerdicts({ b: "unanswered", c: "unanswered", d: "unanswered" });
    const states = statesAt(0, seen("alive", "suspect", undefined, "left"), witnesses);
    expect(states).toEqual(["up", "up", "awaited", "restarting"]);
  });

  test("hide no host that is on a roll, and count as a guess only without a roll", () => {
    const [agents, verdicts] = [seen("alive", "dead", "dead"), { b: "unanswered", c: "unanswered" } as const];
    const withRoll = health.evaluate(agents, 0, withVerdicts(verdicts, { nodes: ["a", "b"], isWhole: false }));
    expect([...withRoll]).toEqual([["C", { state: "dead", exclusion: undefined, isRecorded: false }]]);
    expect(health.evaluate(agents, 1, withVerdicts(verdicts)).get("C")?.isMerelyUnreached).toBe(true);
  });
});

describe("a verdict from an isolation", () => {
  const regained = seen("alive", "alive", "dead");
  beforeEach(() => void health.evaluate(seen("alive", "dead", "dead"), 0));

  test("does not count until a peer has confirmed it", () => {
    expect([downAt(1000, regained), health.reach.hostsToRecheck]).toEqual([[], ["c"]]);
    expect(health.reach.unverifiedSinceMs).toBe(0);
    health.reach.noteConfirmedSilence("c");
    expect([downAt(1300, regained), health.reach.unverifiedSinceMs]).toEqual([["C dead"], undefined]);
  });

  test("counts after one suspicion period if no peer helps to check it", () => {
    expect([downAt(1000, regained), downAt(5999, regained), downAt(6000, regained)]).toEqual([[], [], ["C dead"]]);
  });
});
