/** Histories of hosts that went wrong once. Every invariant is checked along the way. The region has the hosts a, b and c, and one router. */
import { sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { type HistoryOptions, HostHistory } from "./history.ts";
import { playRandomHistory } from "./random-history.ts";

interface Outcome {
  readonly passing: readonly string[];
  readonly rows: readonly string[];
  readonly problems: readonly string[];
  /** The hosts that are removed automatically, as this agent sees it. */
  readonly removed: readonly string[];
  readonly isReady: boolean;
  readonly refusal: string | undefined;
}

/** The message begins with the invariants, since planted bugs are matched against its first line. */
function expectNone(violations: readonly string[], history: string): void {
  expect(violations, `${violations.join("; ")} in ${history}`).toEqual([]);
}

/** What one host's agent says after the steps. */
async function after(steps: string, at: string, options: HistoryOptions = {}): Promise<Outcome> {
  return HostHistory.with(options, async (history) => {
    expect(await history.play(steps)).toBe(true);
    expectNone(history.invariants.violations, steps);
    const { process } = history.host(at);
    if (process === undefined) throw new Error(`${at} does not run`);
    const rows = process.database.read("SELECT id FROM machines ORDER BY id").map(([id]) => String(id));
    const [problems, refusal] = [process.problems(), process.parts.ownName.writeRefusalError?.code];
    const removed = history.world.hosts.flatMap(({ id, worker }) =>
      process.parts.availability.isAutoRemoved(worker) ? id : [],
    );
    return { passing: process.passing(), rows, problems, removed, isReady: process.isReady, refusal };
  });
}

const FIVE = { hosts: 5 };
/** Each agent records the departure of the one before it, so the last one believes that it is the whole region. */
const IN_TURN = "stop a; wait 5s; stop b; wait 5s; stop c";
const DIVIDED = `${IN_TURN}; cut c; start a b c`;

test.each<[string, string, string, Partial<Outcome>, HistoryOptions?]>([
  ["two of three crash at once", "crash b c; wait 2m", "a", { passing: ["a1"] }],
  ["they leave the list within 20 seconds", "crash b c; wait 20s", "a", { passing: ["a1"] }],
  ["an agent that starts later agrees", "stop b; wait 2m; stop c; start c; wait 2m", "c", { passing: ["a1", "c1"] }],
  ["they stay out for days, with their rows", "crash b c; wait 2d", "a", { passing: ["a1"], rows: ["a1", "b1", "c1"] }],
  [
    "they stay out after a host has come and gone",
    "crash b c; wait 2m; add; wait 2m; shutdown d; wait 2m",
    "a",
    { passing: ["a1"] },
  ],
  ["they stay out without the router", "crash b c; wait 2m; router 0 -; wait 2m", "a", { passing: ["a1"] }],
  [
    "they stay out over a restart without the router",
    "crash b c; wait 2m; router 0 -; stop a; start a; wait 2m",
    "a",
    { passing: ["a1"] },
  ],
  [
    "half of a region stays out when a third host goes",
    "router 0 -; crash c d; wait 2m; crash b; wait 2m",
    "a",
    { passing: ["a1"] },
    { hosts: 4 },
  ],
  [
    "a host that is cut off from all prefers its own machine, and keeps all rows",
    "cut a; wait 2d",
    "a",
    { passing: ["a1"], rows: ["a1", "b1", "c1"] },
  ],
  ["gossip is closed at every host", "firewall; wait 2d", "a", { passing: ["a1", "b1", "c1", "d1", "e1"] }, FIVE],
  [
    "gossip is closed host by host",
    "wall a; wait 25s; wall b; wait 25s; wall c; wait 25s; wall d; wait 40s",
    "e",
    { passing: ["a1", "b1", "c1", "d1", "e1"] },
    FIVE,
  ],
  [
    "a router that returns meanwhile hides nobody",
    "firewall; wait 2m; router 0 -; wait 14s; router 0 0; wait 4s",
    "a",
    { passing: ["a1", "b1", "c1"] },
  ],
  [
    "a host crashes while gossip is closed",
    "firewall; wait 2m; crash c; wait 20s",
    "a",
    { passing: ["a1", "b1", "d1", "e1"] },
    FIVE,
  ],
  [
    "two sites with a router each drop nothing",
    "site b; wait 5d",
    "a",
    { rows: ["a1", "b1"] },
    { hosts: 2, routers: 2 },
  ],
  [
    "two sides that reach one router drop nothing",
    "cut b; router 0 01; wait 5d",
    "b",
    { rows: ["a1", "b1"] },
    { hosts: 2 },
  ],
  [
    "a crashed host is removed, and its rows are dropped",
    "crash c; wait 5d",
    "a",
    { rows: ["a1", "b1"], problems: [] },
  ],
  [
    "a host that was cut off for days has its rows again",
    "cut c; wait 5d; heal; wait 2m",
    "a",
    { passing: ["a1", "b1", "c1"], problems: [] },
  ],
  [
    "a farewell that arrives late revives nothing",
    "slow; cut a; add; shutdown b; wait 2m; heal; wait 2m",
    "a",
    {},
    { hosts: 2, seed: 108 },
  ],
  [
    "time in which the whole region was off removes nobody",
    `${IN_TURN}; wait 2h; start c; wait 2m`,
    "c",
    { removed: [] },
  ],
  ["a lone host removes its region", `${DIVIDED}; wait 20m`, "c", { removed: ["a", "b"] }],
  ["its region removes it", `${DIVIDED}; wait 20m`, "a", { removed: ["c"], rows: ["a1", "b1", "c1"] }],
  ["it drops no rows without a router", `${DIVIDED}; wait 5d`, "c", { rows: ["a1", "b1", "c1"] }],
  [
    "all is back after that cut",
    `${DIVIDED}; wait 5d; heal; wait 2m`,
    "a",
    { passing: ["a1", "b1", "c1"], removed: [], problems: [] },
  ],
  [
    "half of a region does not remove the other half while it is cut off from all",
    "crash c; wait 30s; cut a; wait 30s; start c; wait 2d",
    "a",
    { removed: ["c"] },
  ],
  [
    "half of a region does not remove a half that the router hears",
    "cut b; router 0 01; wait 2d",
    "a",
    { removed: [] },
    { hosts: 2 },
  ],
  ["half of a region removes a half that has crashed", "crash b; wait 2d", "a", { removed: ["b"] }, { hosts: 2 }],
  ["a restart takes no machine away", "stop b; wait 50s", "a", { passing: ["a1", "b1", "c1"] }],
  ["a stopped agent's machines leave after a minute", "stop b; wait 65s", "a", { passing: ["a1", "c1"] }],
])("%s", async (_, steps, at, outcome, options) => {
  expect(await after(steps, at, options)).toMatchObject(outcome);
});

test.each<[string, string, string[], number?]>([
  ["the roll call hides dead hosts", "crash b c; wait 2m", ["a1"]],
  ["they stay out without the router", "crash b c; wait 2m; router 0 -; wait 2m", ["a1"]],
  [
    "half of a region stays out when a third host goes",
    "router 0 -; crash c d; wait 2m; crash b; wait 2m",
    ["a1", "b1"],
    4,
  ],
  ["a host that is cut off from all keeps its list", "cut a; wait 2m", ["a1", "b1", "c1"]],
  ["the roll call keeps hosts behind a firewall", "firewall; wait 2m", ["a1", "b1", "c1"]],
  ["it brings back hosts that were hidden", "cut a; router 0 1; wait 2m; firewall; wait 2m", ["a1", "b1", "c1"]],
])("if probes of the API port prove nothing, %s", async (_, steps, passing, hosts = 3) => {
  expect(await after(steps, "a", { hosts, areProbesInconclusive: true })).toMatchObject({ passing });
});

test.each<[string, string, string, Partial<Outcome>]>([
  [
    "a hand-over just after a name was taken is the new host's",
    "stop a; wait 1s; reuse a; wait 3s; hand d; wait 2m",
    "b",
    { passing: ["b1", "c1", "d1", "d2"] },
  ],
  [
    "a new host is not ready while the former one may be restarting",
    "stop a; wait 1s; reuse a; wait 30s",
    "d",
    { isReady: false },
  ],
  [
    "rows that a re-imaged host writes at its first readiness stay",
    "reimage a; wait 5d",
    "b",
    { passing: ["a1", "b1", "c1"], problems: [] },
  ],
  [
    "a successor writes at once after a shutdown",
    "shutdown a; reuse a; wait 10s",
    "b",
    { passing: ["b1", "c1", "d1"] },
  ],
  [
    "a newcomer stays ready when its elder returns",
    "cut a; wait 2m; reuse a; wait 2m; heal; wait 2m",
    "d",
    { isReady: true, refusal: "not-owner" },
  ],
  [
    "a drain holds for the re-imaged host",
    "drain a; reimage a; wait 20m",
    "d",
    { passing: ["b1", "c1"], problems: ["silent-member"] },
  ],
  [
    "its resume brings the traffic",
    "drain a; reimage a; wait 20m; resume d; wait 3s",
    "b",
    { passing: ["a1", "b1", "c1"] },
  ],
  [
    "a forgotten drain fails status",
    "drain a; crash a; reuse a; wait 2d",
    "d",
    { problems: expect.arrayContaining(["inherited-drain"]) as string[] },
  ],
  [
    "an adoption leaves out a host that was removed before",
    "crash a; wait 20m; reuse a; wait 2m; wipe d; wait 2m; adopt e; wait 3s",
    "b",
    { passing: ["b1", "c1", "d1"] },
  ],
  [
    "an adoption takes the previous holder's rows after its removal",
    "wipe a; wait 20m; adopt d; wait 5d",
    "b",
    { passing: ["a1", "b1", "c1"] },
  ],
  [
    "an adoption waits until the former host no longer counts",
    "stop a; wait 1s; reuse a; wait 10s; adopt d; wait 5d",
    "b",
    { passing: expect.arrayContaining(["a1"]) as string[] },
  ],
  [
    "a row for a host behind a cut outlasts its namesake",
    "cut a b; wait 2m; reuse a; wait 2m; hand a; heal; wait 2m; crash d; wait 5d",
    "a",
    { rows: ["a1", "a2", "b1", "c1"], problems: ["waiting-machines"] },
  ],
  [
    "such a row goes with the last host of the name",
    "crash a; reuse a; wait 2m; hand d; crash d; wait 5d",
    "b",
    { rows: ["b1", "c1"] },
  ],
  [
    "two removed hosts of one name write no takeovers",
    "crash a; reuse a; wait 2m; stop d; wait 5s; remove a; start a d; wait 2m",
    "b",
    { passing: ["b1", "c1"] },
  ],
  [
    "a copy of a crashed host takes its place",
    "crash a; wait 2m; clone a; wait 2m",
    "b",
    { passing: ["a1", "b1", "c1", "d1"] },
  ],
])("%s", async (_, steps, at, outcome) => {
  expect(await after(steps, at)).toMatchObject(outcome);
});

/** Each list of registered machines that the agents `at` have had, second by second, once `first` is over. */
async function listsDuring(first: string, steps: string, at: string): Promise<string[]> {
  return HostHistory.with({}, async (history) => {
    expect(await history.play(`register a b c; wait 5s; ${first}`)).toBe(true);
    const [lists, { world }] = [new Set<string>(), history];
    const { onSecond } = world;
    world.onSecond = () => {
      onSecond();
      for (const { id, process } of world.running)
        if (at.includes(id))
          lists.add(
            process
              .passing()
              .flatMap((it) => /^(.)\/file\/(.*)/.exec(it)?.slice(1).join("-") ?? [])
              .join(" "),
          );
    };
    expect(await history.play(steps)).toBe(true);
    expectNone(history.invariants.violations, steps);
    return [...lists];
  });
}

const OTHERS = "b-ok b-sick c-ok c-sick";
const [ALL, LAPSED] = [`a-ok a-sick ${OTHERS}`, "fill a; fail a; wait 18s"];

test.each<[string, string, string, string, string[]]>([
  ["a service that ends on a full disk stops passing", "wait 1s", LAPSED, "abc", [ALL, OTHERS]],
  ["it stays out while its agent restarts", LAPSED, "stop a; wait 5s; start a; wait 30s", "bc", [OTHERS]],
  ["it stays out after its host's shutdown", LAPSED, "shutdown a; wait 2m", "bc", [OTHERS]],
  ["only its healthy neighbour returns with the disk", LAPSED, "free a; wait 20s", "abc", [OTHERS, `a-ok ${OTHERS}`]],
  [
    "a new host of the name is not held back",
    LAPSED,
    "crash a; wait 20s; reuse a; wait 5s; register d; wait 9s",
    "b",
    [OTHERS, ALL],
  ],
  ["a full disk without a failure changes no list", "fill a", "wait 30s; free a; wait 15s", "abc", [ALL]],
  ["nor do three full disks", "fill a b c", "wait 30s; free a b c; wait 15s", "abc", [ALL]],
  ["lapses of most hosts are ignored", "fill a b c", "fail a; wait 1s; fail b c; wait 30s", "abc", [ALL]],
])("%s", async (_, first, steps, at, lists) => {
  expect(await listsDuring(first, steps, at)).toEqual(lists);
});

test("no healthy machine leaves a list while the disks of most hosts return", async () => {
  const lists = await listsDuring("fill a b c; fail a b c; wait 30s", "free a b; wait 5s; free c; wait 20s", "abc");
  expect([lists.filter((it) => !/a-ok.*b-ok.*c-ok/.test(it)), lists.at(-1)]).toEqual([[], "a-ok b-ok c-ok"]);
});

const SEEDS = sized(5, 100);

test.each(Array.from({ length: SEEDS }, (_, n) => n + 1))("the history of seed %i violates nothing", async (seed) => {
  const { history, violations } = await playRandomHistory(seed);
  expectNone(violations, history);
});
