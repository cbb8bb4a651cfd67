/** A publisher's summary, step by step in virtual time. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { Brake } from "./brake.ts";
import { defaultSummaryConfig, type SummaryConfig, testSummaryConfig } from "./config.ts";
import type { PlacementClass } from "./rows.ts";
import type { IndexRow, SummaryEffect, SummaryInput, SummaryTimer } from "./summary-messages.ts";
import { Summary } from "./summary.ts";

/** A summary with its timers, and the index that results from its effects. */
class Publisher {
  nowMs = 0;
  readonly summary: Summary;
  readonly index = new Map<string, PlacementClass>();
  readonly log: SummaryEffect[] = [];
  #timers: SummaryTimer[] = [];
  #highWater = 0n;

  constructor(config: SummaryConfig = defaultSummaryConfig, publishing = true) {
    this.summary = new Summary(config);
    this.handle({ kind: "role", publishing });
  }

  handle(input: SummaryInput): SummaryEffect[] {
    const effects = this.summary.handle(input, { monotonicMs: this.nowMs, wallMs: 0 });
    for (const effect of effects) {
      if (effect.kind === "wake") this.#timers.push(effect.timer);
      if (effect.kind === "publish") this.index.set(effect.app, effect.class);
      if (effect.kind === "withdraw") this.index.delete(effect.app);
    }
    this.log.push(...effects);
    return effects;
  }

  see(app: string, placement: PlacementClass | undefined, deliberate = false): SummaryEffect[] {
    return this.handle({ kind: "observed", app, class: placement, highWater: ++this.#highWater, deliberate });
  }

  seeMany(count: number, placement: PlacementClass | undefined): void {
    for (let i = 0; i < count; i++) this.see(`app-${i}`, placement);
  }

  audit(): SummaryEffect[] {
    return this.handle({ kind: "index", rows: [...this.index].map(([app, placement]) => ({ app, class: placement })) });
  }

  pass(forMs: number): SummaryEffect[] {
    const endMs = this.nowMs + forMs;
    const effects: SummaryEffect[] = [];
    for (;;) {
      this.#timers.sort((a, b) => a.atMs - b.atMs);
      const timer = this.#timers[0];
      if (timer === undefined || timer.atMs > endMs) break;
      this.#timers.shift();
      this.nowMs = Math.max(this.nowMs, timer.atMs);
      effects.push(...this.handle({ kind: "wake", timer }));
    }
    this.nowMs = endMs;
    return effects;
  }

  advertised(): Map<string, PlacementClass | undefined> {
    return new Map([...this.summary.apps()].map((app) => [app, this.summary.advertisedClassOf(app)]));
  }

  kinds(): string[] {
    return this.log.map(({ kind }) => kind).filter((kind) => kind !== "wake");
  }
}

describe("a row", () => {
  test("changes only with the app's presence or class: a thousand other observations have no effect", () => {
    const publisher = new Publisher();
    expect(publisher.see("web", "serving")).toEqual([{ kind: "publish", app: "web", class: "serving", highWater: 1n }]);
    for (let i = 0; i < 1_000; i++) expect(publisher.see("web", "serving")).toEqual([]);
    expect(publisher.see("web", "standby")).toMatchObject([{ kind: "publish", class: "standby", highWater: 1_002n }]);
    expect(publisher.summary.counts.transitions).toBe(2);
  });

  test("is removed after the hold-down, not before", () => {
    const publisher = new Publisher();
    publisher.see("web", "serving");
    publisher.see("web", undefined);
    expect(publisher.pass(defaultSummaryConfig.holdDownMs - 1)).toEqual([]);
    expect(publisher.summary.observedClassOf("web")).toBeUndefined();
    expect(publisher.summary.advertisedClassOf("web")).toBe("serving");
    expect(publisher.pass(1)).toEqual([{ kind: "withdraw", app: "web", highWater: 2n }]);
    expect(publisher.summary.appCount).toBe(0);
  });

  test("stays without a message when the app returns in time", () => {
    const publisher = new Publisher();
    publisher.see("web", "serving");
    publisher.see("web", undefined);
    publisher.pass(4_999);
    expect(publisher.see("web", "serving")).toEqual([]);
    expect(publisher.pass(60_000)).toEqual([]);
    expect(publisher.summary.counts).toMatchObject({ transitions: 1, suppressed: 1 });
  });

  test("is removed at once when the app was deleted, even during the hold-down", () => {
    const publisher = new Publisher();
    publisher.see("web", "serving");
    expect(publisher.see("web", undefined, true).map(({ kind }) => kind)).toEqual(["withdraw"]);
    publisher.see("web", "serving");
    publisher.see("web", undefined);
    expect(publisher.see("web", undefined, true).map(({ kind }) => kind)).toEqual(["withdraw"]);
    expect(publisher.pass(60_000)).toEqual([]);
  });

  test("gets a higher high-water mark with every change, also without newer data", () => {
    const publisher = new Publisher();
    publisher.handle({ kind: "observed", app: "web", class: "serving", highWater: 9n });
    expect(publisher.handle({ kind: "observed", app: "web", class: "standby", highWater: 3n })).toMatchObject([
      { kind: "publish", highWater: 10n },
    ]);
    publisher.handle({ kind: "observed", app: "web", class: undefined, highWater: 3n });
    expect(publisher.pass(60_000)).toEqual([{ kind: "withdraw", app: "web", highWater: 10n }]);
    // The removal has at most stamp 11 in the index, since a repeated stamp gets the next one there.
    expect(publisher.handle({ kind: "observed", app: "web", class: "standby", highWater: 3n })).toMatchObject([
      { kind: "publish", highWater: 12n },
    ]);
  });

  test("of a flapping app is held longer each time, and stays published", () => {
    const publisher = new Publisher({ ...testSummaryConfig, withdrawFloor: 100 });
    const waits = Array.from({ length: 8 }, () => {
      publisher.see("web", "serving");
      publisher.see("web", undefined);
      const from = publisher.nowMs;
      while (publisher.index.has("web")) publisher.pass(10);
      return publisher.nowMs - from;
    });
    expect(waits.slice(0, 3)).toEqual([100, 100, 100]);
    expect(waits[7]).toBeGreaterThan(200);
    expect(Math.max(...waits)).toBeLessThanOrEqual(testSummaryConfig.holdDownMaxMs);
  });

  test("beyond the limit is refused, and the others stay", () => {
    const publisher = new Publisher(testSummaryConfig);
    publisher.seeMany(testSummaryConfig.appsMax, "serving");
    expect(publisher.see("more", "serving")).toEqual([{ kind: "refused", app: "more" }]);
    expect(publisher.index.size).toBe(testSummaryConfig.appsMax);
  });
});

describe("the brake", () => {
  test("stops the removal of more than a fifth, reports it once, and releases it after confirmation", () => {
    const publisher = new Publisher();
    publisher.seeMany(100, "serving");
    publisher.seeMany(21, undefined);
    expect(publisher.pass(600_000)).toEqual([{ kind: "held", apps: 21, of: 100 }]);
    expect(publisher.index.size).toBe(100);
    const kinds = publisher.handle({ kind: "confirm-withdrawals" }).map(({ kind }) => kind);
    expect(kinds.filter((kind) => kind === "withdraw")).toHaveLength(21);
    expect(kinds.at(-1)).toBe("held");
    expect(publisher.summary.counts.held).toBe(0);
  });

  test("allows a fifth", () => {
    const publisher = new Publisher();
    publisher.seeMany(100, "serving");
    publisher.seeMany(20, undefined);
    publisher.pass(5_000);
    expect(publisher.index.size).toBe(80);
  });

  test("counts many small removals within its window", () => {
    const publisher = new Publisher();
    publisher.seeMany(100, "serving");
    for (let i = 0; i < 100; i++) {
      publisher.see(`app-${i}`, undefined);
      publisher.pass(500);
    }
    // Eleven are removed, and with nine in hold-down that makes a fifth.
    expect(publisher.index.size).toBe(89);
    expect(publisher.kinds()).toContain("held");
  });

  test("allows more removals as its window moves on", () => {
    const publisher = new Publisher();
    publisher.seeMany(100, "serving");
    publisher.seeMany(15, undefined);
    publisher.pass(5_000);
    for (let i = 15; i < 30; i++) publisher.see(`app-${i}`, undefined);
    publisher.pass(59_999);
    expect(publisher.index.size).toBe(85);
    publisher.pass(1);
    expect(publisher.index.size).toBe(70);
  });

  test("allows more at the very time that it names, whatever the clock's fractions are", () => {
    const brake = new Brake(defaultSummaryConfig);
    for (let atMs = 0.1; atMs < 100_000; atMs += 97.3) {
      brake.recordRemovals(1000, atMs);
      expect(brake.allows(1000, 1000, atMs)).toBe(false);
      expect(brake.allows(1000, 10_000, brake.oldestExpiresAtMs)).toBe(true);
    }
  });

  test("stops mass deletions as well", () => {
    const publisher = new Publisher();
    publisher.seeMany(100, "serving");
    for (let i = 0; i < 100; i++) publisher.see(`app-${i}`, undefined, true);
    expect(publisher.index.size).toBe(80);
  });

  test("ignores small regions", () => {
    const publisher = new Publisher();
    publisher.seeMany(9, "serving");
    publisher.seeMany(9, undefined);
    publisher.pass(5_000);
    expect(publisher.index.size).toBe(0);
  });

  test("releases the rest once enough apps have returned", () => {
    const publisher = new Publisher();
    publisher.seeMany(100, "serving");
    publisher.seeMany(30, undefined);
    publisher.pass(5_000);
    for (let i = 0; i < 9; i++) publisher.see(`app-${i}`, "serving");
    expect(publisher.index.size).toBe(100);
    publisher.see("app-9", "serving");
    expect(publisher.index.size).toBe(100); // The next app may be about to return.
    publisher.pass(5_000);
    expect(publisher.index.size).toBe(80);
    expect(publisher.log.at(-1)).toEqual({ kind: "held", apps: 0, of: 80 });
  });
});

describe("a publisher that does not publish", () => {
  test("keeps the same state and sends nothing", () => {
    const [silent, loud] = [new Publisher(defaultSummaryConfig, false), new Publisher()];
    for (const publisher of [silent, loud]) {
      publisher.see("web", "serving");
      publisher.see("db", "standby");
      publisher.see("web", undefined);
      publisher.pass(5_000);
    }
    expect(silent.kinds()).toEqual([]);
    expect(silent.advertised()).toEqual(loud.advertised());
  });

  test("repairs the index in both directions once it publishes", () => {
    const publisher = new Publisher(defaultSummaryConfig, false);
    publisher.see("missing", "serving");
    publisher.see("wrong", "serving");
    publisher.see("holding", "standby");
    publisher.see("holding", undefined);
    for (const app of ["wrong", "holding", "ghost"]) publisher.index.set(app, "standby");
    expect(publisher.audit()).toEqual([]);
    publisher.handle({ kind: "role", publishing: true });
    expect(publisher.audit()).toContainEqual({ kind: "repair", missing: 2, ghosts: 1 });
    expect(publisher.index).toEqual(
      new Map([
        ["holding", "standby"],
        ["missing", "serving"],
        ["wrong", "serving"],
      ]),
    );
    expect(publisher.audit()).toEqual([]);
  });

  test("does not empty the index if it starts publishing without data", () => {
    const publisher = new Publisher();
    for (let i = 0; i < 50; i++) publisher.index.set(`app-${i}`, "serving");
    expect(publisher.audit()).toEqual([
      { kind: "repair", missing: 0, ghosts: 50 },
      { kind: "held", apps: 50, of: 50 },
    ]);
    publisher.seeMany(45, "serving");
    publisher.pass(5_000); // Until no more apps return.
    expect(publisher.index.size).toBe(45); // Five ghosts are not a mass removal.
  });

  test("repairs with the high-water marks of its own data", () => {
    const publisher = new Publisher();
    publisher.see("web", "serving");
    const rows = [
      { app: "web", class: "standby", highWater: 7n, detailHighWater: 7n },
      { app: "ghost", class: "serving", highWater: 8n, detailHighWater: 8n },
    ] as const;
    expect(publisher.handle({ kind: "index", rows })).toEqual([
      { kind: "publish", app: "web", class: "serving", highWater: 7n },
      { kind: "repair", missing: 1, ghosts: 1 },
      { kind: "withdraw", app: "ghost", highWater: 8n },
    ]);
  });
});

const placement = fc.constantFrom<PlacementClass | undefined>("serving", "standby", undefined);
const event = fc.oneof(
  { weight: 4, arbitrary: fc.record({ app: fc.nat(20), class: placement, deliberate: fc.boolean() }) },
  { weight: 1, arbitrary: fc.integer({ min: 1, max: 400 }) },
);

test("a publisher whose data is older than the index neither removes nor overwrites newer rows", () => {
  const publisher = new Publisher();
  publisher.see("web", "standby");
  publisher.handle({ kind: "role", publishing: true });
  const rows: IndexRow[] = [
    { app: "web", class: "serving", highWater: 90n, detailHighWater: 5n },
    { app: "new", class: "serving", highWater: 95n, detailHighWater: 0n },
  ];
  expect(publisher.handle({ kind: "index", rows })).toEqual([]);
  const caughtUp = rows.map((row) => ({ ...row, detailHighWater: 99n }));
  expect(publisher.handle({ kind: "index", rows: caughtUp })).toMatchObject([
    { kind: "publish", app: "web", class: "standby", highWater: 99n },
    { kind: "repair", missing: 1, ghosts: 1 },
    { kind: "withdraw", app: "new", highWater: 99n },
  ]);
});

test("at rest, the index equals the latest observations", async () => {
  const property = fc.property(fc.array(event, { maxLength: 120 }), fc.boolean(), (events, isConfirmed) => {
    const publisher = new Publisher(isConfirmed ? testSummaryConfig : { ...testSummaryConfig, withdrawFractionMax: 1 });
    const last = new Map<string, PlacementClass>();
    for (const each of events) {
      if (typeof each === "number") {
        publisher.pass(each);
        continue;
      }
      publisher.see(`app-${each.app}`, each.class, each.deliberate);
      if (each.class === undefined) last.delete(`app-${each.app}`);
      else last.set(`app-${each.app}`, each.class);
    }
    publisher.pass(10_000);
    if (isConfirmed) publisher.handle({ kind: "confirm-withdrawals" });
    expect(publisher.advertised()).toEqual(last);
    expect(publisher.index).toEqual(last);
  });
  await fc.assert(property, { numRuns: 500 });
});
