/** A publisher's audit against a router's real map: what it sends, what it reads, and what it repairs. */
import { amongParts, partOf } from "@patina/base";
import { defaultRouterConfig, Fib, planResolve } from "@patina/placement";
import {
  type AuditRequest,
  Publisher,
  type PublisherConfig,
  type PublisherEffect,
  type PublisherInput,
  defaultPublisherConfig,
  type IndexedRow,
  type PlacementClass,
} from "@patina/publisher";
import { expect, test } from "vitest";

const { auditMs } = defaultPublisherConfig;
const HIGH_WATER = 5n;

/** One publisher and one router, in virtual time. */
class Tiers {
  readonly apps = new Map<string, PlacementClass>();
  readonly fib = new Fib();
  readonly publisher: Publisher;
  readonly told: PublisherEffect[] = [];
  /** The answers of audits, as the routes would send them. */
  bytes = 0;
  rowsRead = 0;
  /** Fails the requests of audits for which it returns true. */
  isFailing: (asked: AuditRequest) => boolean = () => false;
  readonly view;
  /** The apps that the publisher has read from the replica. */
  readonly examined: string[] = [];
  #nowMs = 0;
  #due: { readonly atMs: number; readonly input: PublisherInput }[] = [];

  constructor(apps: number, config: PublisherConfig = defaultPublisherConfig, globals = 1) {
    for (let i = 0; i < apps; i++) this.apps.set(`app-${i}`, "serving");
    this.view = {
      ...{ nodeId: "a", api: "http://a", mayPublish: true, mayLackApps: false, definition: 1 },
      ...{ voters: () => ["a"], members: () => [], hasGaps: () => false },
      ...{ latestTimestampOf: () => HIGH_WATER, latestRegionTimestamp: () => HIGH_WATER },
      apps: () => [...this.apps.keys()],
      classOf: (app: string) => {
        this.examined.push(app);
        return this.apps.get(app);
      },
    };
    this.publisher = new Publisher({ view: this.view, generation: 2, globals, config });
  }

  index(app: string, cls: PlacementClass | undefined, generation = 2): void {
    this.fib.set(app, cls === undefined ? [] : [{ region: "iad", class: cls, generation, highWater: 1n }]);
  }

  start(): void {
    this.give({ kind: "start" });
    while (this.publisher.touchedCount > 0) this.give({ kind: "look" });
  }

  run(forMs: number): void {
    const endMs = this.#nowMs + forMs;
    for (;;) {
      const [next, ...later] = this.#due.toSorted((a, b) => a.atMs - b.atMs);
      if (next === undefined || next.atMs > endMs) break;
      [this.#nowMs, this.#due] = [next.atMs, later];
      this.give(next.input);
    }
    this.#nowMs = endMs;
  }

  give(input: PublisherInput): void {
    const later = (afterMs: number, next: PublisherInput) =>
      this.#due.push({ atMs: this.#nowMs + afterMs, input: next });
    for (const effect of this.publisher.handle(input, { monotonicMs: this.#nowMs, wallMs: this.#nowMs })) {
      this.told.push(effect);
      if (effect.kind === "wake") later(effect.afterMs, { kind: "wake", timer: effect.timer });
      if (effect.kind === "read-sums" || effect.kind === "read-index") later(100, this.#answer(effect));
      if (effect.kind !== "send") continue;
      for (const row of effect.rows) this.index(row.app, row.class);
      later(100, { kind: "sent" });
    }
  }

  #answer(asked: AuditRequest): PublisherInput {
    if (this.isFailing(asked)) return { kind: "index-failed" };
    if (asked.kind === "read-sums") {
      const sums = { rows: this.fib.appCountIn("iad"), sums: this.fib.bucketChecksumsOf("iad", asked.count) };
      this.bytes += JSON.stringify(sums).length;
      return { kind: "sums", sums };
    }
    const isWanted = amongParts(asked.parts);
    const apps = this.fib.appsAfter("", Infinity).filter((app) => isWanted(partOf(app)));
    this.rowsRead += apps.length;
    return {
      kind: "index",
      rows: apps.flatMap((app): IndexedRow[] => this.fib.lookup(app).map((it) => ({ ...it, app }))),
    };
  }
}

function indexed(apps: number, config?: PublisherConfig): Tiers {
  const tiers = new Tiers(apps, config);
  for (const [app, cls] of tiers.apps) tiers.index(app, cls);
  return tiers;
}

const SMALL_ROUNDS = { ...defaultPublisherConfig, rowsPerPart: 8, rowsPerRound: 50 };

test("an audit without differences sends at most 64 kB, and one with three wrong rows reads three parts", () => {
  const tiers = indexed(100_000);
  tiers.start();
  tiers.run(auditMs);
  // No region has more parts than this one.
  expect(tiers.told).toContainEqual({ kind: "read-sums", to: 0, count: 2048 });
  expect([tiers.publisher.counts.audits, tiers.rowsRead]).toEqual([1, 0]);
  expect(tiers.bytes).toBeLessThanOrEqual(34_000);
  tiers.index("app-1", undefined);
  tiers.index("app-2", "standby");
  tiers.index("ghost", "serving");
  tiers.run(auditMs);
  expect(tiers.told.filter(({ kind }) => kind === "repair")).toEqual([{ kind: "repair", missing: 2, ghosts: 1 }]);
  expect(tiers.rowsRead).toBeLessThan(250);
  expect(["app-1", "app-2", "ghost"].map((app) => tiers.fib.lookup(app)[0]?.class)).toEqual([
    "serving",
    "serving",
    undefined,
  ]);
});

test("an index of an earlier generation is renewed in rounds, although every second request fails", () => {
  const tiers = new Tiers(1000, SMALL_ROUNDS);
  for (const [app, cls] of tiers.apps) tiers.index(app, cls, 1);
  let requests = 0;
  tiers.isFailing = () => requests++ % 2 === 0;
  tiers.start();
  tiers.run(20 * auditMs);
  expect([tiers.publisher.counts.repaired, tiers.rowsRead]).toEqual([1000, 1000]);
  expect([...tiers.apps.keys()].filter((app) => tiers.fib.lookup(app)[0]?.generation !== 2)).toEqual([]);
});

test("the brake sees the ghosts of all rounds together, so a publisher that lacks half of the apps removes none", () => {
  const tiers = indexed(1000, SMALL_ROUNDS);
  for (let i = 0; i < 500; i++) tiers.apps.delete(`app-${i}`);
  tiers.start();
  tiers.run(20 * auditMs);
  expect([tiers.publisher.counts.held, tiers.fib.size]).toEqual([500, 1000]);
});

test("a settling region publishes at once, but withdraws apps only once it has settled", () => {
  const tiers = new Tiers(2);
  for (const app of ["app-0", "leased", "reverted"]) tiers.index(app, "serving", 1);
  const routes = (): string[] =>
    tiers.fib.appsAfter("", Infinity).map((app) => `${app} ${tiers.fib.lookup(app)[0]?.generation}`);
  tiers.view.mayLackApps = true;
  tiers.start();
  tiers.run(1500);
  expect(tiers.told.map(({ kind }) => kind)).toContain("heartbeat");
  tiers.apps.delete("app-1");
  tiers.give({ kind: "touched", apps: ["app-1"] });
  tiers.run(4 * auditMs);
  expect([routes(), tiers.publisher.counts.held]).toEqual([["app-0 2", "app-1 2", "leased 1", "reverted 1"], 0]);

  tiers.apps.set("leased", "serving");
  tiers.give({ kind: "touched", apps: ["leased"] });
  tiers.view.mayLackApps = false;
  tiers.run(4000);
  expect(routes()).not.toContain("reverted 1");
  tiers.run(defaultPublisherConfig.summary.holdDownMs);
  expect(routes()).toEqual(["app-0 2", "leased 2"]);
});

test("without routers, a start reads only invalid names, and the first router still gets every app", () => {
  const tiers = new Tiers(100, defaultPublisherConfig, 0);
  tiers.apps.set("", "serving");
  tiers.start();
  tiers.run(auditMs);
  expect([tiers.examined, [...tiers.publisher.unpublishable.keys()]]).toEqual([[""], [""]]);
  expect(tiers.publisher.advertised("app-1")).toBe("serving");
  tiers.index("app-1", "serving");
  tiers.give({ kind: "globals", count: 1 });
  tiers.run(2000);
  expect(tiers.fib.size).toBe(100);
});

test("audits go on while apps change all the time", () => {
  const tiers = indexed(1000);
  tiers.start();
  tiers.run(auditMs);
  tiers.index("app-999", undefined);
  for (let i = 0; i < auditMs / 20; i++) {
    tiers.apps.set(`app-${i}`, "standby");
    tiers.give({ kind: "touched", apps: [`app-${i}`] });
    tiers.run(20);
  }
  expect([tiers.publisher.counts.repaired, tiers.fib.size]).toEqual([1, 1000]);
});

test.each([
  ["that the publisher remembers", 5],
  ["of which it forgets some", 1],
])("a router does not take apps beyond their region's limit for absent: apps %s", (_, overflowMax) => {
  const summary = { ...defaultPublisherConfig.summary, appsMax: 10, overflowMax };
  const tiers = new Tiers(12, { ...defaultPublisherConfig, summary });
  const askedFor = (app: string): string[] => {
    const apps = tiers.told.findLast((effect) => effect.kind === "heartbeat")?.beat.apps ?? 0;
    const regions = new Map([["iad", { region: "iad", generation: 2, heartbeatMs: 0, apis: ["http://a"], apps }]]);
    const [view, now] = [
      { fib: tiers.fib, regions, complete: true },
      { monotonicMs: 0, wallMs: 0 },
    ];
    return planResolve(view, app, {}, now, defaultRouterConfig).asks.map(({ reason }) => reason);
  };
  tiers.start();
  tiers.run(auditMs);
  expect([tiers.fib.size, askedFor("app-11")]).toEqual([10, ["probe"]]);
  for (const app of ["app-0", "app-1"]) tiers.apps.delete(app);
  tiers.give({ kind: "touched", apps: ["app-0", "app-1"] });
  tiers.run(auditMs);
  const isWhole = overflowMax >= 2;
  expect(["app-10", "app-11", "other"].map(askedFor)).toEqual([
    ["index"],
    [isWhole ? "index" : "probe"],
    isWhole ? [] : ["probe"],
  ]);
});

test("a full region removes ghosts, which would hide its missing apps, and keeps the rows of another publisher", () => {
  const summary = { ...defaultPublisherConfig.summary, appsMax: 10 };
  const tiers = new Tiers(12, { ...defaultPublisherConfig, summary });
  for (const app of ["app-11", "ghost"]) tiers.index(app, "serving");
  tiers.start();
  tiers.run(auditMs);
  expect(["app-10", "app-11", "ghost"].map((app) => tiers.fib.lookup(app).length)).toEqual([0, 1, 0]);
  expect([tiers.fib.size, tiers.told.findLast((effect) => effect.kind === "heartbeat")?.beat.apps]).toEqual([11, 12]);
});
