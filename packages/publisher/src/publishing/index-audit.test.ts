/** Which differences between the index and this agent's data are corrected, and when. */
import { hlcFromMs } from "@patina/base";
import { beforeEach, expect, test } from "vitest";
import type { PlacementClass } from "../rows.ts";
import { Summary } from "../summary.ts";
import { testPublisherConfig as config } from "./config.ts";
import { IndexAudit } from "./index-audit.ts";
import type { IndexedRow } from "./messages.ts";
import type { RegionMember, RegionView } from "./region-view.ts";

const DATA = hlcFromMs(1_000_000);
const LATER = hlcFromMs(1_000_500);
const SETTLED = { monotonicMs: config.settledMs, wallMs: 0 };
const START = { monotonicMs: 0, wallMs: 0 };

let states: Record<string, RegionMember["state"]>;
let isIncomplete: boolean;
let audit: IndexAudit;

beforeEach(() => {
  [states, isIncomplete] = [{ b: "alive", c: "alive" }, false];
  const members = (): RegionMember[] =>
    Object.entries(states).map(([nodeId, state]) => ({ nodeId, state, api: `http://${nodeId}` }));
  const view: RegionView = {
    ...{ nodeId: "a", api: "http://a", mayPublish: true, definition: 1 },
    voters: () => ["a", ...Object.keys(states)],
    members,
    apps: () => ["web"],
    classOf: (app) => (app === "web" ? "serving" : undefined),
    latestTimestampOf: (app) => (app === "web" ? DATA : 0n),
    latestRegionTimestamp: () => DATA,
    hasGaps: () => isIncomplete,
  };
  const summary = new Summary(config.summary);
  summary.handle({ kind: "observed", app: "web", class: "serving", highWater: DATA }, START);
  audit = new IndexAudit({ view, summary, generation: 2, config });
});

const row = (app: string, cls: PlacementClass | undefined, highWater = LATER, generation = 2): IndexedRow => {
  return { app, class: cls, generation, highWater };
};

/** The apps whose rows would be corrected. */
function correctedNow(rows: readonly IndexedRow[], now = START): string[] {
  const compared = audit.deferPrematureRepairs(rows, [], now);
  return compared.flatMap(({ app, highWater, detailHighWater = 0n }) => {
    return highWater !== undefined && highWater <= detailHighWater ? [app] : [];
  });
}

const NEWER = [row("web", undefined), row("ghost", "serving")];

test("rows that are newer than the data are corrected once nothing more arrives", () => {
  expect(correctedNow(NEWER)).toEqual([]);
  expect(correctedNow(NEWER, { monotonicMs: config.settledMs - 1, wallMs: 0 })).toEqual([]);
  expect(correctedNow(NEWER, SETTLED)).toEqual(["web", "ghost"]);
});

test("one dead member of three delays no correction", () => {
  states = { b: "dead", c: "alive" };
  correctedNow(NEWER);
  expect(correctedNow(NEWER, SETTLED)).toEqual(["web", "ghost"]);
});

test("a publisher that sees half of its region or less, or lacks a version, only publishes what runs here", () => {
  for (const part of [{ b: "dead", c: "dead" }, { b: "dead" }, { b: "suspect", c: "dead", d: "alive" }] as const) {
    states = { ...part };
    correctedNow([]);
    correctedNow(NEWER);
    expect(correctedNow(NEWER, SETTLED)).toEqual(["web"]);
  }
  [states, isIncomplete] = [{ b: "alive" }, true];
  correctedNow([]);
  correctedNow(NEWER);
  expect(correctedNow(NEWER, SETTLED)).toEqual(["web"]);
});

test("a row that an earlier correction put ahead of the data is corrected at once", () => {
  states = { b: "dead" };
  expect(correctedNow([row("web", undefined, DATA + 2n)])).toEqual(["web"]);
});

test("rows of an earlier generation are published once more", () => {
  const old = [row("web", "serving", LATER, 1)];
  expect(audit.deferPrematureRepairs(old, [], START)).toEqual([{ app: "web", class: "serving", isOutdated: true }]);
});
