/** From requests to cells, to the verdict, and to the tables. */
import { expect, test } from "vitest";
import { CASES, FIRST_STEPS_CASES, TITLES } from "./cases.ts";
import {
  cellOf,
  type Client,
  CLIENTS,
  isDecided,
  type Request,
  type Result,
  type Run,
  tally,
  verdictOf,
} from "./judge.ts";
import { lineOf, markdownOf } from "./table.ts";

const HOSTS = ["iad-1", "iad-2", "fra-1", "fra-2", "syd-1"];
const CALLERS = HOSTS.flatMap((host) => CLIENTS.map((client) => ({ host, client })));
const WORKERS = { worker: "fra-2", coordinator: "iad-1" };
const PLAIN = "plain DNS client";
const BEGAN_MS = 500_000;

/** A client whose requests fail until this second of the fault, or are answered by that worker. */
type Trouble = readonly [host: string, client: Client, untilSecond: number, answeredBy?: string];

/** Every client sends two requests a second, from before the fault until after its end. */
function resultOf(name: string, victims: Result["victims"], troubles: readonly Trouble[] = [], seconds = 30): Result {
  const times = Array.from({ length: 2 * (seconds + 10) }, (_, n) => (n - 10) * 500);
  const requests = CALLERS.flatMap((caller) => {
    const trouble = troubles.find(([host, client]) => host === caller.host && client === caller.client);
    return times.map((atMs): Request => {
      const sent = { ...caller, sentMs: BEGAN_MS + atMs };
      if (trouble === undefined || atMs > trouble[2] * 1000)
        return { ...sent, answeredBy: caller.host.replace("syd", "iad") };
      return trouble[3] === undefined ? { ...sent, error: "status 503" } : { ...sent, answeredBy: trouble[3] };
    });
  });
  const heldMs = seconds * 1000;
  const tallies = tally(requests, CALLERS, { fromMs: BEGAN_MS, toMs: BEGAN_MS + heldMs });
  return { name, victims, heldMs, tallies, findings: { before: [], during: [] }, load: 1, doubts: [] };
}

function runOf(results: readonly Result[], release: Run["release"] = "current"): Run {
  return { fleet: "ten-hosts", release, cores: 2, oldHosts: [], chosen: results.map(({ name }) => name), results };
}

const verdictOn = (...args: Parameters<typeof resultOf>): string[] => verdictOf(runOf([resultOf(...args)]));

test.each([
  [-1, 0],
  [0, 1],
  [6.5, 7],
  [20, 20],
  [20.5, "never"],
  [Infinity, "never"],
])("requests that fail until second %s of 30 give the cell %s", (second, cell) => {
  const result = resultOf("mute", WORKERS, [["iad-2", PLAIN, second]]);
  expect(cellOf(result, result.tallies)).toBe(cell);
});

test("a request is distant unless the best region that runs has answered it", () => {
  const distant = (host: string, answeredBy: string, isNearLost = false): number | undefined => {
    const caller = { host, client: PLAIN } as const;
    return tally([{ ...caller, sentMs: 1, answeredBy }], [caller], { fromMs: 0, toMs: 2 }, isNearLost)[0]?.distant;
  };
  expect([distant("iad-1", "iad-3"), distant("syd-1", "iad-1"), distant("syd-1", "fra-1", true)]).toEqual([0, 0, 0]);
  expect([distant("iad-1", "fra-1"), distant("fra-1", "iad-1"), distant("syd-1", "fra-1")]).toEqual([1, 1, 1]);
});

test("a slow recovery passes, and none fails", () => {
  expect(verdictOn("mtu", WORKERS, [["iad-2", PLAIN, 45]], 60)).toEqual([]);
  expect(verdictOn("mtu", WORKERS, [["iad-2", PLAIN, Infinity, "fra-1"]], 60)).toEqual([
    "mtu: the plain DNS client of iad-2 never recovered: 0 of 121 requests failed, and 121 went to a worse region. The last one went to fra-1",
  ]);
});

test.each<[string, Result["victims"], string, Client, number]>([
  ["freeze", WORKERS, "iad-1", PLAIN, 0],
  ["freeze", WORKERS, "iad-1", "HAProxy", 1],
  ["freeze", WORKERS, "iad-2", PLAIN, 1],
  ["service-crash", { "near-worker": "iad-2" }, "iad-2", PLAIN, 1],
  ["lost-global-tier", {}, "syd-1", "HAProxy", 0],
  ["lost-global-tier", {}, "fra-1", "HAProxy", 1],
  ["router-mute", { router: "global-1" }, "syd-1", PLAIN, 1],
])("never in %s of %j at the %s's %s makes %i problems", (name, victims, host, client, problems) => {
  expect(verdictOn(name, victims, [[host, client, Infinity]])).toHaveLength(problems);
});

test.each(["bulk-load", "slow-syncs", "packet-loss", "upgrade"])("%s allows no bad request", (name) => {
  expect(verdictOn(name, WORKERS)).toEqual([]);
  expect(verdictOn(name, WORKERS, [["iad-1", PLAIN, 0]])).toHaveLength(1);
  expect(verdictOn(name, WORKERS, [["syd-1", "HAProxy", 0, "fra-1"]])).toHaveLength(1);
});

test.each(["full-disk", "closed-gossip", "stop", "freeze", "power-loss"])(
  "in the fleets of First steps, every proxy has 15 s for %s",
  (fault) => {
    for (const [target, victim] of Object.entries({ proxy: "iad-1", app: "iad-2" })) {
      const verdictWith = (...trouble: Trouble): string =>
        verdictOn(`${target}-${fault}`, { [target]: victim }, [trouble]).join();
      for (const { host, client } of CALLERS.filter((it) => it.client !== PLAIN)) {
        expect(verdictWith(host, client, 15)).toBe("");
        expect(verdictWith(host, client, 15.5)).toContain("took 16 s to recover, but the limit is 15 s");
        expect(verdictWith(host, client, Infinity)).toContain("never recovered");
      }
      expect(verdictWith("iad-1", "HAProxy", 16, "fra-1")).toContain("took 16 s");
      expect(verdictWith("iad-1", PLAIN, 16)).toBe("");
    }
  },
);

test("the ten hosts have no time limit", () => {
  expect(verdictOn("full-disk", WORKERS, [["iad-1", "HAProxy", 16]])).toEqual([]);
});

test("the last release's cells are not judged, but its cases must prove something too", () => {
  const bad = resultOf("freeze", WORKERS, [["iad-1", "HAProxy", Infinity]]);
  expect(verdictOf(runOf([bad], "last"))).toEqual([]);
  expect(verdictOf(runOf([bad], "mixed"))).toHaveLength(1);
  expect(verdictOf(runOf([{ ...bad, doubts: ["no packet was dropped"] }], "last"))).toHaveLength(1);
});

test("a case without requests fails, and so does one that was not played", () => {
  const silent = { ...resultOf("clock", WORKERS), tallies: tally([], CALLERS.slice(0, 1), { fromMs: 0, toMs: 1 }) };
  expect(verdictOf({ ...runOf([silent]), chosen: ["clock", "mtu"] })).toEqual([
    "clock: no request was answered",
    "clock: the example proxy of iad-1 got only 0 requests",
    "mtu: it was not played",
  ]);
});

test("a fault is held until the clients that are judged have been right for long enough, or to its limit", () => {
  const isOver = (seconds: number, ...troubles: Trouble[]): boolean =>
    isDecided(resultOf("mute", WORKERS, troubles, seconds));
  expect([isOver(21), isOver(22), isOver(22, ["iad-1", PLAIN, Infinity])]).toEqual([false, true, true]);
  expect([isOver(27, ["iad-2", PLAIN, 18]), isOver(28, ["iad-2", PLAIN, 18])]).toEqual([false, true]);
  expect([isOver(59, ["iad-2", PLAIN, Infinity]), isOver(60, ["iad-2", PLAIN, Infinity])]).toEqual([false, true]);
});

test("each client's requests appear in the column of the host that was hit", () => {
  const troubles: Trouble[] = [
    ["fra-2", PLAIN, Infinity],
    ["iad-1", "HAProxy", 9],
    ["fra-1", PLAIN, 6],
    ["syd-1", PLAIN, 7],
  ];
  const mute = { ...resultOf("mute", WORKERS, troubles), findings: { before: ["old"], during: ["new", "old"] } };
  const results = [
    resultOf("router-mute", { router: "global-2" }, [["syd-1", "example proxy", 3]]),
    mute,
    { ...resultOf("closed-gossip", { "near-worker": "iad-2" }, [["iad-2", "HAProxy", Infinity, "fra-1"]]), load: 4 },
  ];
  expect(markdownOf(runOf(results)).split("\n").slice(3)).toEqual([
    "| fault | the client's own worker | another worker | the coordinator | a router | `patina status` |",
    "| --- | --- | --- | --- | --- | --- |",
    "| nothing that the host sends arrives | 0 / 9 / never | 0 / 0 / 6 | 0 / 0 / 7 | 3 / 0 / 0 | `new`, (`old`); router: no finding |",
    "",
    "| further fault | at the faulty worker | at other workers | far callers | `patina status` |",
    "| --- | --- | --- | --- | --- |",
    "| one worker's gossip port is closed | 0 / **never** / 0 | 0 / 0 / 0 | 0 / 0 / 0 | no finding |",
    "",
    "Measured on 2 cores, with a load average of 2.0 (at most 4.0).",
    "",
  ]);
  expect(lineOf(mute)).toMatch(/^mute \(fra-2, iad-1, 30 s, 915 requests, load 1\): .*another worker 0 \/ 0 \/ 6;/);
});

test("a fleet of First steps has one table, with columns for both faulty hosts", () => {
  const results = [
    resultOf("proxy-stop", { proxy: "iad-1" }, [["iad-1", PLAIN, Infinity]]),
    resultOf("app-stop", { app: "iad-2" }, [["iad-1", "HAProxy", 4]]),
  ];
  expect(markdownOf(runOf(results)).split("\n").slice(5, -3)).toEqual([
    "| agent is stopped | 0 / 0 / never | 0 / 0 / 0 | 0 / 0 / 0 | 0 / 4 / 0 | proxy: no finding; app: no finding |",
  ]);
});

test("every fault has a case, and no two cases share a name", () => {
  const cases = [...CASES, ...FIRST_STEPS_CASES];
  expect(new Set(cases.map(({ fault }) => fault))).toEqual(new Set(Object.keys(TITLES)));
  const names = cases.map(({ name }) => name);
  expect(names).toEqual([...new Set(names)]);
});
