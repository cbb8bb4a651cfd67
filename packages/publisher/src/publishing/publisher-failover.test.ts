/** Which agent publishes when the first one cannot. */
import { rendezvous } from "@patina/base";
import { beforeEach, expect, test } from "vitest";
import { Publisher } from "./publisher.ts";
import { testPublisherConfig as config } from "./config.ts";
import type { PublisherEffect, PublisherInput } from "./messages.ts";
import type { SummaryRow } from "./outbox.ts";
import type { RegionMember, RegionView } from "./region-view.ts";
import { type PublishedHeartbeat, PublisherFailover } from "./publisher-failover.ts";

const [FIRST = "", SECOND = "", THIRD = ""] = rendezvous("border", ["a", "b", "c"]);
const apiOf = (node: string): string => `http://${node}`;

let nowMs: number;
/** The heartbeat at the global tier; "away" if that does not answer. */
let standing: PublishedHeartbeat | undefined | "away";
/** Serving apps of the region, and how often a publisher has read one. */
let apps: string[];
let reads: number;

beforeEach(() => {
  nowMs = 0;
  standing = { ageMs: 0, by: apiOf(FIRST) };
  [apps, reads] = [[], 0];
});

/** One publisher with its own view of the region. The index is correct. */
class Host {
  readonly beats: number[] = [];
  /** Rows sent to the index. */
  readonly sent: SummaryRow[] = [];
  readonly view: RegionView;
  onBeat: () => void = () => undefined;
  /** The agents that the last heartbeat named. */
  apis: readonly string[] = [];
  looks = 0;
  wakes = 0;
  readonly #publisher: Publisher;
  #timers: { readonly atMs: number; readonly run: () => void }[] = [];

  constructor(
    node: string,
    states: Readonly<Record<string, RegionMember["state"] | "unfit">>,
    overrides: Partial<RegionView> = {},
  ) {
    const others = [FIRST, SECOND, THIRD].filter((other) => other !== node);
    const members = (): RegionMember[] =>
      others.map((nodeId) => {
        const state = states[nodeId] ?? "alive";
        return { nodeId, api: apiOf(nodeId), ...(state === "unfit" ? { state: "alive", isUnfit: true } : { state }) };
      });
    const view: RegionView = {
      nodeId: node,
      api: apiOf(node),
      mayPublish: true,
      definition: 1,
      voters: () => [FIRST, SECOND, THIRD],
      members,
      apps: () => apps,
      classOf: (app) => {
        reads++;
        return apps.includes(app) ? "serving" : undefined;
      },
      latestTimestampOf: () => 1n,
      latestRegionTimestamp: () => 0n,
      hasGaps: () => false,
      ...overrides,
    };
    this.view = view;
    this.#publisher = new Publisher({ view, generation: 1, globals: 1, config });
    this.#step({ kind: "start" });
  }

  get isPublishing(): boolean {
    return this.#publisher.isPublishing;
  }

  touch(...touched: string[]): void {
    this.#step({ kind: "touched", apps: touched });
  }

  get keepsSummary(): boolean {
    return this.#publisher.keepsSummary;
  }

  advertised(app: string): string | undefined {
    return this.#publisher.advertised(app);
  }

  noteMembers(): void {
    this.#step({ kind: "region-changed" });
  }

  at(atMs: number, run: () => void): void {
    this.#timers.push({ atMs, run });
  }

  runUntil(endMs: number): void {
    for (;;) {
      const next = this.#timers.toSorted((a, b) => a.atMs - b.atMs)[0];
      if (next === undefined || next.atMs > endMs) break;
      this.#timers = this.#timers.filter((each) => each !== next);
      nowMs = next.atMs;
      this.wakes++;
      next.run();
    }
    nowMs = endMs;
  }

  #step(input: PublisherInput): void {
    const effects = this.#publisher.handle(input, { monotonicMs: nowMs, wallMs: nowMs });
    for (const effect of effects) this.#perform(effect);
  }

  #perform(effect: PublisherEffect): void {
    if (effect.kind === "wake") {
      this.at(nowMs + effect.afterMs, () => this.#step({ kind: "wake", timer: effect.timer }));
    }
    if (effect.kind === "heartbeat") {
      this.beats.push(nowMs);
      this.apis = effect.beat.apis;
      this.onBeat();
    }
    if (effect.kind === "send") {
      this.sent.push(...effect.rows);
      this.#step({ kind: "sent" });
    }
    if (effect.kind === "read-sums") this.#step({ kind: "sums", sums: { rows: 0, sums: [] } });
    if (effect.kind === "read-index") {
      const rows = apps.map((app) => ({ app, class: "serving", generation: 1, highWater: 1n }) as const);
      this.#step({ kind: "index", rows });
    }
    if (effect.kind !== "read-standing") return;
    this.looks++;
    if (standing === "away") this.#step({ kind: "standing-failed", to: effect.to });
    else this.#step({ kind: "standing", standing });
  }
}

const LONG_MS = 20 * config.heartbeatMs;

test("while the first publishes, no other does, and later ones in the order check more rarely", () => {
  const [second, third] = [new Host(SECOND, {}), new Host(THIRD, {})];
  second.runUntil(LONG_MS);
  nowMs = 0;
  third.runUntil(LONG_MS);
  expect([second.isPublishing, third.isPublishing]).toEqual([false, false]);
  expect(third.looks).toBeGreaterThan(0);
  expect(second.looks).toBeGreaterThan(1.5 * third.looks);
});

test("when the first is alive but the global tier has not heard from the region for long, the second publishes", () => {
  const second = new Host(SECOND, {});
  standing = { ageMs: config.standInAfterMs + 1, by: apiOf(FIRST) };
  second.runUntil(2 * config.heartbeatMs + config.roleMs);
  expect(second.isPublishing).toBe(false); // One check is not enough: the first may be about to send its heartbeat.
  second.runUntil(6 * config.heartbeatMs);
  expect([second.isPublishing, second.beats.length > 0]).toEqual([true, true]);
  // The global tier alternates between both agents' heartbeats once the first has recovered.
  let isFirstFit = false;
  second.onBeat = () => {
    standing = { ageMs: 0, by: apiOf(SECOND) };
    if (isFirstFit) second.at(nowMs + config.heartbeatMs / 2, () => (standing = { ageMs: 0, by: apiOf(FIRST) }));
  };
  second.runUntil(LONG_MS);
  expect(second.isPublishing).toBe(true);
  isFirstFit = true;
  second.runUntil(2 * LONG_MS);
  expect(second.isPublishing).toBe(false);
});

test("a global tier that does not answer, or has never heard of the region, causes no immediate takeover", () => {
  const second = new Host(SECOND, {});
  standing = "away";
  second.runUntil(LONG_MS);
  expect([second.isPublishing, second.looks > 0]).toEqual([false, true]);
  standing = undefined;
  second.runUntil(LONG_MS + 6 * config.heartbeatMs);
  expect(second.isPublishing).toBe(true);
});

test("an agent that considers the others dead publishes only if no other does, since it may be cut off itself", () => {
  const alone = new Host(THIRD, { [FIRST]: "dead", [SECOND]: "dead" });
  alone.runUntil(LONG_MS);
  expect(alone.isPublishing).toBe(false);
  standing = { ageMs: LONG_MS, by: apiOf(FIRST) };
  alone.runUntil(LONG_MS + 6 * config.heartbeatMs);
  expect(alone.isPublishing).toBe(true);
});

test("one agent of two that a clone has displaced publishes only if no other does", () => {
  const displaced = new Host(
    SECOND,
    { [FIRST]: "dead", [THIRD]: "left" },
    { voters: () => [FIRST, SECOND], isContested: true },
  );
  displaced.runUntil(LONG_MS);
  expect(displaced.beats).toEqual([]);
  standing = { ageMs: LONG_MS, by: apiOf(FIRST) };
  displaced.runUntil(LONG_MS + 6 * config.heartbeatMs);
  expect(displaced.isPublishing).toBe(true);
});

test("with half of the region visible, the first of the visible agents publishes", () => {
  const second = new Host(SECOND, { [FIRST]: "dead" });
  second.runUntil(2 * config.roleMs);
  expect([second.isPublishing, second.looks]).toEqual([true, 0]);
});

test("an agent that did not publish examines all apps before it takes over, so new apps are not removed", () => {
  const states: Record<string, RegionMember["state"]> = {};
  const second = new Host(SECOND, states);
  apps = ["app"];
  while (nowMs < 10 * config.restingGatherMs) {
    second.touch("app");
    second.runUntil(nowMs + config.gatherMs);
  }
  expect([reads >= 8, reads <= 11]).toEqual([true, true]);
  second.runUntil(10 * config.roleMs - 1);
  apps = ["app", "new"]; // With more apps the brake would hold them until they are seen.
  states[FIRST] = "dead";
  second.noteMembers();
  second.touch(...apps);
  second.runUntil(11 * config.roleMs);
  expect(second.isPublishing).toBe(true);
  second.runUntil(nowMs + config.summary.holdDownMaxMs);
  expect(second.sent).toEqual([]);
});

test("an agent far back in the order reads no app, and wakes only to check the heartbeat", () => {
  apps = ["app"];
  const third = new Host(THIRD, {});
  third.touch("app");
  third.runUntil(LONG_MS);
  expect([third.keepsSummary, reads]).toEqual([false, 0]);
  expect(third.wakes).toBe(1 + third.looks);
  expect([third.advertised("app"), third.advertised("other")]).toEqual(["serving", undefined]);
});

test("an agent that moves up builds the summary before its turn comes, and drops it when the others return", () => {
  apps = ["app"];
  const states: Record<string, RegionMember["state"]> = {};
  const third = new Host(THIRD, states);
  third.runUntil(LONG_MS);
  for (const state of ["dead", "alive"] as const) {
    states[FIRST] = state;
    third.noteMembers();
    third.runUntil(nowMs + 2 * config.roleMs);
    expect([third.keepsSummary, third.isPublishing, reads]).toEqual([state === "dead", false, 1]);
  }
});

test("an agent without the summary builds it at the first old heartbeat, and stands in at the second", () => {
  apps = ["app"];
  const third = new Host(THIRD, {});
  standing = { ageMs: config.standInAfterMs + 1, by: apiOf(FIRST) };
  while (third.looks < 1) third.runUntil(nowMs + 1);
  expect([third.keepsSummary, third.isPublishing]).toEqual([true, false]);
  while (third.looks < 2) third.runUntil(nowMs + 1);
  expect([third.isPublishing, third.sent]).toEqual([true, []]);
});

test("a stand-in recognizes its own heartbeat, however its address is written", () => {
  const failover = new PublisherFailover(config, "HTTP://b");
  const old = { ageMs: config.standInAfterMs + 1, by: "http://a" };
  failover.takeDueCheck(1, { monotonicMs: 0, wallMs: 0 });
  failover.onLastHeartbeat(old);
  failover.onLastHeartbeat(old);
  failover.onLastHeartbeat({ ageMs: 0, by: "http://b" });
  expect(failover.shouldStandIn).toBe(true);
  failover.onLastHeartbeat({ ageMs: 0, by: "http://a" });
  expect(failover.shouldStandIn).toBe(false);
});

test("in a large region the publisher goes on until the agent that has returned before it publishes", () => {
  apps = Array.from({ length: config.handOverFromApps }, (_, n) => `app-${n}`);
  const states: Record<string, RegionMember["state"]> = { [FIRST]: "dead" };
  const second = new Host(SECOND, states);
  second.onBeat = () => (standing = { ageMs: 0, by: apiOf(SECOND) });
  second.runUntil(config.heartbeatMs);
  states[FIRST] = "alive";
  second.noteMembers();
  second.runUntil(LONG_MS);
  expect([second.isPublishing, (second.beats.at(-1) ?? 0) >= LONG_MS - 2 * config.heartbeatMs]).toEqual([true, true]);
  second.onBeat = () => undefined;
  standing = { ageMs: 0, by: apiOf(FIRST) };
  second.runUntil(2 * LONG_MS);
  expect([second.isPublishing, (second.beats.at(-1) ?? 0) <= LONG_MS + 2 * config.heartbeatMs]).toEqual([false, true]);
});

test.each([
  { unfit: [FIRST], publisher: SECOND },
  { unfit: [SECOND, THIRD], publisher: FIRST },
  { unfit: [FIRST, SECOND], publisher: THIRD },
  { unfit: [FIRST, SECOND, THIRD], publisher: FIRST },
])("exactly one agent publishes at once while $unfit are unfit", ({ unfit, publisher }) => {
  const states = Object.fromEntries(unfit.map((node) => [node, "unfit"] as const));
  const publishing = [FIRST, SECOND, THIRD].filter((node) => {
    nowMs = 0;
    const host = new Host(node, states, { isImpaired: unfit.includes(node) });
    host.runUntil(2 * config.roleMs);
    return host.isPublishing;
  });
  expect(publishing).toEqual([publisher]);
});

test("a heartbeat still names the unfit agents, but after the fit ones", () => {
  const second = new Host(SECOND, { [FIRST]: "unfit" });
  second.runUntil(2 * config.roleMs);
  expect(second.apis).toEqual([SECOND, THIRD, FIRST].map(apiOf));
});

test("an agent without its region's data does not publish even as a last resort", () => {
  standing = undefined;
  const first = new Host(FIRST, { [SECOND]: "unfit", [THIRD]: "unfit" }, { mayPublish: false });
  first.runUntil(LONG_MS);
  expect(first.beats).toEqual([]);
});

test("an impaired agent steps in if the agents that it takes for fit do not publish, and returns to its place", () => {
  const first = new Host(FIRST, {}, { isImpaired: true });
  standing = { ageMs: 0, by: apiOf(SECOND) };
  first.runUntil(LONG_MS);
  expect(first.beats).toEqual([]);
  standing = { ageMs: LONG_MS, by: apiOf(SECOND) };
  first.runUntil(2 * LONG_MS);
  expect(first.isPublishing).toBe(true);
  standing = { ageMs: 0, by: apiOf(SECOND) };
  first.runUntil(3 * LONG_MS);
  expect(first.isPublishing).toBe(false);
  Object.assign(first.view, { isImpaired: false });
  first.runUntil(nowMs + 2 * config.roleMs);
  expect(first.isPublishing).toBe(true);
});

test("a stand-in that becomes impaired stops, so that a fit agent finds the heartbeat old", () => {
  const second = new Host(SECOND, {});
  standing = undefined;
  second.onBeat = () => (standing = { ageMs: 0, by: apiOf(SECOND) });
  second.runUntil(LONG_MS);
  expect(second.isPublishing).toBe(true);
  Object.assign(second.view, { isImpaired: true });
  second.runUntil(nowMs + 2 * config.heartbeatMs);
  expect(second.isPublishing).toBe(false);
});
