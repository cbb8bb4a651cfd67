/** When an agent demotes a running worker's machines, and when it must not. The region has the hosts a, b and c unless a test says otherwise. */
import { sized } from "@patina/base/testing";
import { expect, test } from "vitest";

import { type HistoryOptions, HostHistory } from "./history.ts";

interface Played {
  /** The list of the observed agent after each second. */
  readonly lists: readonly string[];
  /** The causes for which any agent has demoted any worker, such as `a: b late`. */
  readonly demotions: readonly string[];
  readonly problems: readonly string[];
  readonly states: readonly string[];
}

/** Plays `first` unobserved, and then `steps`. */
async function play(first: string, steps: string, at: string, options: HistoryOptions = {}): Promise<Played> {
  return HostHistory.with(options, async (history) => {
    const { world } = history;
    expect(await history.play(first)).toBe(true);
    const [lists, demotions, { onSecond }] = [new Array<string>(), new Set<string>(), world];
    world.onSecond = () => {
      onSecond();
      lists.push(history.host(at).process?.passing().join(" ") ?? "");
      for (const { id, process } of world.running)
        for (const [worker, cause] of process.parts.availability.unconfirmed)
          demotions.add(`${id}: ${worker} ${cause}`);
    };
    expect(await history.play(steps)).toBe(true);
    const { violations } = history.invariants;
    expect(violations, violations.join("; ")).toEqual([]);
    const { process } = history.host(at);
    const states = world.hosts.map(({ disk }) => process?.parts.workers.stateOf(disk.nodeId) ?? "");
    return { lists, demotions: [...demotions].sort(), problems: process?.problems() ?? [], states };
  });
}

const changesOf = (lists: readonly string[]): string[] => lists.filter((it, at) => it !== lists[at - 1]);
const repeated = (steps: string, times: number): string => Array<string>(times).fill(steps).join("; ");
const [ALL, WITHOUT_B] = ["a1 b1 c1", "a1 c1"];
const FLAP = "cut b; wait 9s; heal; wait 5s";
const SEEDS = Array.from({ length: sized(4, 10) }, (_, n) => n + 1);

test("a worker whose changes stop arriving is demoted after about eight seconds, and stays up", async () => {
  const { lists, demotions, problems, states } = await play("wait 1s", "stall b; wait 40s", "a");
  expect(changesOf(lists)).toEqual([ALL, WITHOUT_B]);
  expect(lists.indexOf(WITHOUT_B) + 1).toBeGreaterThanOrEqual(7);
  expect(lists.indexOf(WITHOUT_B) + 1).toBeLessThanOrEqual(10);
  expect(demotions).toEqual(["a: b late", "c: b late"]);
  expect([problems, states]).toEqual([["unconfirmed-worker"], ["up", "up", "up"]]);
});

test("it gets its traffic back as soon as its changes arrive, and was never counted as absent", async () => {
  const { lists, problems } = await play("stall b; wait 700s", "unstall b; wait 8s", "a");
  expect([lists.at(-1), problems]).toEqual([ALL, []]);
});

test.each<[string, string, HistoryOptions]>([
  ["two of five are late", "stall b c; wait 30s", { hosts: 5 }],
  ["the other of two is late", "stall b; wait 30s", { hosts: 2 }],
  ["every worker is late", "stall a b c; wait 30s", {}],
  ["a delay lasts only five seconds", repeated("stall b; wait 5s; unstall b; wait 5s", 4), {}],
  ["an agent restarts again and again", repeated("stop b; wait 4s; start b; wait 4s", 5), {}],
  ["an agent is stopped for minutes", "stop b; wait 2m; start b; wait 20s", {}],
  [
    "all agents restart in turn",
    ["a", "b", "c"].map((it) => `stop ${it}; wait 2s; start ${it}; wait 3s`).join("; "),
    {},
  ],
  ["the network is slow and loses packets", "slow; wait 2m", { hosts: 5 }],
])("no worker is demoted when %s", async (_, steps, options) => {
  expect((await play("wait 1s", steps, "a", options)).demotions).toEqual([]);
});

test("two of six late workers are both demoted", async () => {
  expect((await play("stall b c", "wait 15s", "a", { hosts: 6 })).lists.at(-1)).toBe("a1 d1 e1 f1");
});

test("a worker that was declared dead stays out until its changes have arrived", async () => {
  const back = await play("crash b; wait 30s", "stall b; start b; wait 20s", "a");
  expect([changesOf(back.lists), back.states]).toEqual([[WITHOUT_B], ["up", "up", "up"]]);
  expect(back.demotions).toEqual(["a: b returning", "c: b returning"]);
  expect((await play("crash b; wait 30s", "start b; wait 5s", "a")).lists.at(-1)).toBe(ALL);
});

test("the registered machines of a worker that was declared dead return only with their registrar", async () => {
  const outage = "register b; wait 5s; crash b; wait 30s";
  const { lists } = await play(outage, "abandon b; start b; wait 20s", "a");
  expect(changesOf(lists)).toEqual([WITHOUT_B, ALL]);
  expect((await play(outage, "start b; wait 6s", "a")).lists.at(-1)).toContain("b/file/ok");
});

test.each([
  { hosts: 2, rebooted: ["b"] },
  { hosts: 5, rebooted: ["b", "c"] },
])("that also holds if $rebooted of $hosts hosts are too many to demote", async ({ hosts, rebooted }) => {
  const each = (verb: string): string => rebooted.map((name) => `${verb} ${name}`).join("; ");
  const outage = `${each("register")}; wait 5s; ${each("crash")}; wait 40s`;
  const { lists } = await play(outage, `${each("abandon")}; ${each("start")}; wait 20s`, "a", { hosts });
  expect(lists.filter((it) => it.includes("/file/"))).toEqual([]);
  expect((await play(outage, `${each("start")}; wait 6s`, "a", { hosts })).lists.at(-1)).toContain("b/file/ok");
});

test.each(SEEDS)(
  "a flapping worker stays out until its link has been steady for half a minute, with seed %i",
  async (seed) => {
    const { lists, demotions } = await play(repeated(FLAP, 3), `${repeated(FLAP, 4)}; wait 40s`, "a", { seed });
    expect(changesOf(lists)).toEqual([WITHOUT_B, ALL]);
    expect(lists.indexOf(ALL) - 4 * 14).toBeGreaterThan(20);
    expect(demotions).toContain("a: b flapping");
    expect(demotions.filter((it) => /^b.*flapping/.test(it))).toEqual([]);
  },
);

test("an agent that crashes twice is not flapping", async () => {
  const { lists, demotions } = await play("wait 1s", repeated("crash b; wait 12s; start b; wait 6s", 2), "a");
  expect(lists.at(-1)).toBe(ALL);
  expect(demotions.filter((it) => it.startsWith("b"))).toEqual([]);
});

test.each(SEEDS.flatMap((seed) => [false, true].map((areProbesInconclusive) => ({ seed, areProbesInconclusive }))))(
  "hosts that were declared dead stay out when most of the region has died, with %j",
  async (drawn) => {
    const options = { ...drawn, hosts: 5 };
    const { lists } = await play("firewall; wait 35s; heal; wait 9s", "crash c d e; wait 100s", "a", options);
    expect(lists.at(-1)).toBe("a1 b1");
    const counts = lists.map((it) => it.match(/[cde]/g)?.length ?? 0);
    expect(counts).toEqual(counts.toSorted((one, other) => other - one));
  },
);

test.each(SEEDS)("a flapping worker of a larger region calls no other flapping, with seed %i", async (seed) => {
  const { lists, demotions } = await play("wait 1s", repeated(FLAP, 6), "a", { seed, hosts: 6 });
  expect(changesOf(lists.slice(2 * 14))).toEqual(["a1 c1 d1 e1 f1"]);
  expect(demotions.filter((it) => it.endsWith("flapping") && !it.endsWith("b flapping"))).toEqual([]);
});
