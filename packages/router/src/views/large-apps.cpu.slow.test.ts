/** A large app costs its changes, takes turns with the others, and harms only itself. */
import { must } from "@patina/base";
import { defaultEndpointRules as rules } from "@patina/endpoints";
import type { InstanceRow } from "@patina/placement";
import { type AppSnapshot, Catalog, type View } from "@patina/view";
import { beforeEach, describe, expect, test } from "vitest";
import type { Router } from "../lookups/router.ts";
import { idsOf, machinesOf, type RegionAgent, SmallFleet } from "../testing/small-fleet.ts";

/** 250 ms away, at 10 Mbit/s. */
const FAR = { delayMs: 240, charsPerMs: 1250 };

let fleet: SmallFleet;
let agents: RegionAgent[];
let router: Router;
let worker: View;

beforeEach(() => {
  fleet = new SmallFleet();
  agents = fleet.addRegion("syd", 3);
  fleet.addRegion("fra", 1);
  router = fleet.addRouter();
  worker = fleet.addWorker("fra");
});

const nowMs = (): number => fleet.clock.monotonicMs();
const sentBy = (name: string): string[] => must(fleet.served.get(name), "a process").sent;
const countOf = (app: string): number | undefined => worker.subscribeAndRead(app, "endpoints").endpoints()?.length;
const changed = (rows: readonly InstanceRow[], at: number, more: InstanceRow) =>
  rows.with(at, { ...rows[at], ...more });

/** The characters about apps that each link carries for a change. */
async function costOf(change: () => void): Promise<number[]> {
  const names = ["syd-1", "router-1"];
  for (const name of names) sentBy(name).length = 0;
  change();
  await fleet.clock.run(2000);
  return names.map(
    (name) =>
      sentBy(name)
        .filter((line) => !/^{"(answered|mark)"/.test(line))
        .join("").length,
  );
}

describe.each([100, 10_000])("in an app of %i machines", (count) => {
  const rows = machinesOf(count);
  beforeEach(async () => {
    fleet.put("syd", "large", rows);
    await fleet.seen(worker, "large", "endpoints");
    await fleet.clock.run(2000);
  });

  test("one changed address sends less than 1 kB on each link", async () => {
    const cost = await costOf(() => fleet.put("syd", "large", changed(rows, 57, { address: "10.9.9.9:80" })));
    expect(cost.map((chars) => chars > 0 && chars < 1000)).toEqual([true, true]);
    expect(worker.subscribeAndRead("large", "endpoints").endpoints()).toContainEqual(
      expect.objectContaining({ id: "machine-57", host: "10.9.9.9" }),
    );
  });

  test("another column sends nothing, until somebody reads the rows", async () => {
    expect(await costOf(() => fleet.put("syd", "large", changed(rows, 57, { meta: "new" })))).toEqual([0, 0]);
    const { placement } = await fleet.seen(worker, "large", "rows");
    expect([placement.complete, placement.regions[0]?.instances[57]?.["meta"]]).toEqual([true, "new"]);
    const cost = await costOf(() => fleet.put("syd", "large", changed(rows, 57, { meta: "newer" })));
    expect(cost.map((chars) => chars > 0 && chars < 1000)).toEqual([true, true]);
  });

  test("a reader of rows outdates no list of endpoints, and the links return to short records after it", async () => {
    await fleet.seen(worker, "large", "rows");
    const seen = worker.subscribeAndRead("large", "endpoints");
    await costOf(() => fleet.put("syd", "large", changed(rows, 57, { meta: "new" })));
    expect(seen.touchAndCheckServable(nowMs())).toBe(true);
    worker.watch("large", () => undefined, "endpoints");
    for (let times = 0; times < 2; times++) {
      fleet.clock.skip(1_000_000);
      await fleet.clock.run(15_000);
    }
    expect(await costOf(() => fleet.put("syd", "large", rows))).toEqual([0, 0]);
  });
});

describe("far away", () => {
  let steps = 0;
  beforeEach(async () => {
    for (const agent of agents) agent.line = FAR;
    fleet.place("syd", "small", "s-0");
    fleet.put("syd", "large", machinesOf(10_000, { meta: "x".repeat(500) }));
    await fleet.clock.run(3000);
    await fleet.seen(worker, "small", "endpoints");
  });

  /** Changes the small app again and again. Returns its longest delay, and its highest age. */
  async function bystanderUntil(isDone: () => boolean): Promise<number> {
    let worstMs = 0;
    for (const endMs = nowMs() + 60_000; !isDone() && nowMs() < endMs;) {
      const [id, beganMs] = [`s-${++steps}`, nowMs()];
      fleet.place("syd", "small", id);
      while (idsOf(worker.subscribeAndRead("small", "endpoints"))?.[0] !== id && nowMs() < endMs)
        await fleet.clock.run(20);
      worstMs = Math.max(worstMs, nowMs() - beganMs, worker.subscribeAndRead("small", "endpoints").ageMs(nowMs()));
    }
    expect(isDone()).toBe(true);
    return worstMs;
  }

  const hasRows = (meta: string) => (): boolean =>
    worker.subscribeAndRead("large").placement.regions[0]?.instances.at(-1)?.["meta"] === meta.repeat(500);

  test("a small app's changes pass the pieces of a large one, and the link keeps its agent", async () => {
    expect(await bystanderUntil(hasRows("x"))).toBeLessThan(2000);
    fleet.put("syd", "large", machinesOf(10_000, { meta: "y".repeat(500) }));
    expect(await bystanderUntil(hasRows("y"))).toBeLessThan(2000);
    expect(agents.filter(({ sent }) => sent.some((line) => line.startsWith('{"piece"')))).toHaveLength(1);
  });

  test("an app whose change is on its way has its true age", async () => {
    await bystanderUntil(hasRows("x"));
    fleet.put("syd", "large", machinesOf(10_000, { meta: "y".repeat(500) }));
    const changedMs = nowMs();
    for (await fleet.clock.run(100); !hasRows("y")(); await fleet.clock.run(100))
      expect(worker.subscribeAndRead("large").ageMs(nowMs())).toBeGreaterThanOrEqual(nowMs() - changedMs);
    expect(nowMs() - changedMs).toBeGreaterThan(4000);
    await fleet.clock.run(3000);
    expect(worker.subscribeAndRead("large").ageMs(nowMs())).toBeLessThan(1500);
  });

  test("after its region has caught up, an app stays old until the missed change has arrived", async () => {
    await bystanderUntil(hasRows("x"));
    const writtenMs = nowMs();
    for (const agent of agents) agent.staleSinceMs = writtenMs;
    await fleet.clock.run(20_000);
    fleet.put("syd", "large", machinesOf(10_000, { meta: "y".repeat(500) }));
    await fleet.clock.run(1000);
    for (const agent of agents) agent.staleSinceMs = undefined;
    await fleet.clock.run(2500);
    const agesOf = (app: string): number[] =>
      [router.view, worker].map((it) => it.subscribeAndRead(app).ageMs(nowMs()));
    expect(hasRows("y")()).toBe(false);
    expect(Math.min(...agesOf("large"))).toBeGreaterThanOrEqual(nowMs() - writtenMs);
    expect(worker.subscribeAndRead("small", "endpoints").ageMs(nowMs())).toBeLessThan(3000);
    await fleet.clock.run(15_000);
    expect(Math.max(...agesOf("large"))).toBeLessThan(1500);
  });

  test("a catalog has a small app and its changes, while large ones load and load again", async () => {
    for (let n = 0; n < 6; n++) fleet.put("syd", `large-${n}`, machinesOf(5000, { meta: "x".repeat(500) }));
    fleet.place("syd", "last", "first");
    await fleet.clock.run(10_000);
    const catalog = new Catalog({ clock: fleet.clock, rules, keepMs: Infinity, machinesMax: Infinity });
    router.links.onRegion((region, link) => catalog.setRegion(region, link));
    await fleet.clock.run(1500);
    expect([catalog.regions("loading"), catalog.hasArrived("syd", "last")]).toEqual([["syd"], true]);
    await fleet.clock.run(40_000);
    expect(catalog.apps()).toHaveLength(9);
    fleet.set("down", "syd-1");
    fleet.place("syd", "last", "second");
    await fleet.clock.run(2000);
    expect([catalog.machines("last")[0]?.id, catalog.ageMs("large-5") > 1000]).toEqual(["second", true]);
  });

  test("a catalog lists what arrives from a region that did not answer at first", async () => {
    fleet.set("down", "syd-1", "syd-2", "syd-3");
    await fleet.clock.run(6000);
    const catalog = new Catalog({ clock: fleet.clock, rules, keepMs: Infinity, machinesMax: Infinity });
    router.links.onRegion((region, link) => catalog.setRegion(region, link));
    await fleet.clock.run(1000);
    expect(catalog.apps()).toEqual([]);
    fleet.set("running", "syd-1");
    await fleet.clock.run(4000);
    expect([catalog.regions("unknown"), catalog.apps()]).toEqual([["syd"], ["small"]]);
  });

  test("an agent that has only paused goes on sending, until its successor has sent the app", async () => {
    await bystanderUntil(hasRows("x"));
    fleet.set("frozen", "syd-1");
    await fleet.clock.run(2500);
    fleet.set("running", "syd-1");
    fleet.put("syd", "large", changed(machinesOf(10_000, { meta: "x".repeat(500) }), 0, { address: "10.9.9.9:80" }));
    await fleet.clock.run(1000);
    expect(sentBy("syd-2").some((line) => line.includes('"end"'))).toBe(false);
    expect(worker.subscribeAndRead("large", "endpoints").endpoints()?.[0]).toMatchObject({ host: "10.9.9.9" });
    await fleet.clock.run(20_000);
    expect((await costOf(() => fleet.place("syd", "small", "last")))[0]).toBe(0);
  });
});

test("callers that poll a large, changing app share one state for a moment, which has its true age", async () => {
  let rows = machinesOf(10_000);
  fleet.put("fra", "large", rows);
  const states = new Set<AppSnapshot>();
  for (let n = 1; n <= 100; n++) {
    fleet.put("fra", "large", (rows = changed(rows, 0, { address: `10.9.9.${n}:80` })));
    await fleet.clock.run(10);
    const seen = worker.poll("large", "own");
    const missed = n - Number(String(seen.placement.regions[0]?.instances[0]?.["address"]).split(/[.:]/)[3]);
    expect([seen.touchAndCheckServable(nowMs()), seen.ageMs(nowMs())]).toEqual([true, missed * 10]);
    states.add(seen);
  }
  expect(states.size).toBe(4);
});

test("a question waits for an app that is too large for an answer", async () => {
  fleet.put("syd", "large", machinesOf(1500));
  await fleet.clock.run(1000);
  expect((await fleet.resolve(router, "large")).regions).toMatchObject([{ grade: "live", leftOut: 500 }]);
});

test("workers that come while an app changes share its pieces, and end at its present state", async () => {
  let rows = machinesOf(2000);
  const workers = Array.from({ length: 10 }, () => fleet.addWorker("fra"));
  for (const [n, view] of workers.entries()) {
    fleet.put("syd", "large", (rows = changed(rows, n, { address: `10.9.9.${n}:80` })));
    await fleet.clock.run(100);
    expect((await fleet.seen(view, "large", "endpoints")).endpoints()).toContainEqual(
      expect.objectContaining({ id: `machine-${n}`, host: `10.9.9.${n}` }),
    );
  }
  const firstPieces = sentBy("router-1").filter((line) => line.includes('{\\"app\\":\\"large\\"'));
  expect([firstPieces.length, new Set(firstPieces).size]).toEqual([10, 2]);
});

test("an app that cannot be written as text fails alone, and returns once it can", async () => {
  fleet.place("syd", "small", "s");
  fleet.put("syd", "odd", [{ id: 1n, address: "10.0.0.1:80" }]);
  expect((await fleet.seen(worker, "odd")).placement).toMatchObject({ complete: false, missing: [{ region: "syd" }] });
  expect(idsOf(await fleet.seen(worker, "small"))).toEqual(["s"]);
  fleet.place("syd", "odd", "even");
  await fleet.clock.run(1000);
  expect(countOf("odd")).toBe(1);
});

test("a question about the own region follows nothing far", async () => {
  fleet.put("syd", "large", machinesOf(2000));
  fleet.place("fra", "large", "here");
  expect(idsOf(await fleet.seen(worker, "large", "own"))).toEqual(["here"]);
  fleet.place("fra", "large", "new");
  await fleet.clock.run(2000);
  expect([idsOf(worker.subscribeAndRead("large", "own")), router.view.size, sentBy("router-1")]).toEqual([
    ["new"],
    0,
    [],
  ]);
});
