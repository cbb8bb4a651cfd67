/** Single rules of moves, and the notes of release b5eda3d. `ops/sim/src/explore/moves/` plays whole histories. */
import {
  type MachineRow,
  type MoveNote,
  locateMachines,
  type RegionMachines,
  withTrustedCopies,
} from "@patina/endpoints";
import { describe, expect, test } from "vitest";
import {
  type MachineAt,
  MOVE_COPY_FOR_MS,
  MOVE_INDEXED_AFTER_MS,
  MOVE_NOTES_FOR_MS,
  visibleNote,
} from "./in-region.ts";
import { planMove } from "./plan.ts";
import { planSettling } from "./settle.ts";

const rowIn = (region: string, app = "web"): MachineRow => ({ id: "m", app, address: `${region}:80` });

function at(region: string, app: string | undefined, note?: MoveNote): MachineAt {
  return { region, row: app === undefined ? undefined : rowIn(region, app), app, note };
}

function answerOf({ region, row, note }: MachineAt): RegionMachines {
  return { region, instances: row === undefined ? [] : [row], ...(note && { moves: { m: note } }) };
}

const listed = (...places: MachineAt[]): string[] => locateMachines(places.map(answerOf)).map(({ region }) => region);
const plan = (to: string, ...places: MachineAt[]) => planMove(places, { to, isWhole: true });

const leaving = at("iad", "web", { number: 1, state: "leaving", region: "fra" });
const gone = at("iad", undefined, { number: 1, state: "gone", region: "fra", row: rowIn("fra") });
const here = at("fra", "web", { number: 1, state: "here", region: "iad" });
/** A mover reopens such an arrival before it changes the old region. */
const reopened = at("fra", "web", { number: 1, state: "here", region: "iad", open: true });
const REOPENING = { step: { kind: "stay", region: "fra", note: reopened.note } };
const ended = at("fra", undefined, here.note);

describe("notes of release b5eda3d", () => {
  test("show the machine once in every combination of old and new answers", () => {
    for (const iad of [at("iad", "web"), leaving, gone])
      for (const fra of [at("fra", undefined), here]) expect(listed(iad, fra)).toHaveLength(1);
  });

  test("let a move be cancelled after its arrival, also in several attempts", () => {
    const note = { number: 2, state: "here", region: "fra" } as const;
    expect(plan("iad", leaving, here)).toMatchObject(REOPENING);
    expect(plan("iad", leaving, reopened)).toMatchObject({ step: { kind: "stay", region: "iad", note } });
    expect(listed(at("iad", "web", note), here)).toEqual(["iad"]);
    const open = { ...note, open: true } as const;
    expect(plan("iad", at("iad", "web", note), here)).toMatchObject({
      step: { kind: "stay", region: "iad", note: open },
    });
    expect(plan("iad", at("iad", "web", open), here)).toMatchObject({ step: { kind: "depart", region: "fra" } });
  });

  test("let an interrupted move go on", () => {
    expect(plan("fra", leaving, at("fra", undefined))).toMatchObject({ step: { kind: "arrive", region: "fra" } });
    expect(plan("fra", leaving, here)).toMatchObject(REOPENING);
    expect(plan("fra", leaving, reopened)).toMatchObject({ step: { kind: "depart", region: "iad", note: gone.note } });
    expect(plan("fra", gone, here)).toEqual({ kind: "done" });
    expect(plan("syd", leaving, at("fra", undefined), at("syd", undefined))).toMatchObject({ kind: "underway" });
  });

  test("bring back a row that the new region has lost, and none that it has deleted", () => {
    expect(plan("fra", gone, at("fra", undefined))).toMatchObject({ step: { kind: "arrive", row: rowIn("fra") } });
    expect(plan("fra", gone, ended)).toEqual({ kind: "absent" });
  });

  test("bring back nothing after a week, when the new region may have deleted its note", () => {
    const old = { ...gone, notedMs: 0, nowMs: MOVE_NOTES_FOR_MS };
    expect(planSettling([old, at("fra", undefined)], true)).toBeUndefined();
  });

  test("neither hide nor delete a row in a third region", () => {
    expect(listed(gone, ended, at("syd", "web"))).toEqual(["syd"]);
    expect(plan("syd", gone, ended, at("syd", "web"))).toEqual({ kind: "done" });
    expect(plan("iad", gone, here, at("syd", "db"))).toEqual({ kind: "ambiguous", regions: ["fra", "syd"] });
  });

  test("delete no old row whose successor is gone", () => {
    expect(planSettling([leaving, ended], true)).toMatchObject({ kind: "orphaned", region: "iad", home: "fra" });
  });

  test("make all readers choose the same region for a machine that arrived in two at once", () => {
    const rival = at("syd", "web", here.note);
    expect([listed(here, rival), listed(rival, here)]).toEqual([["fra"], ["fra"]]);
  });
});

test("a copy stands in for a region that the index does not list yet, or for a reader without an index", () => {
  const after = (ms: number): RegionMachines =>
    answerOf({ ...gone, note: gone.note && visibleNote({ note: gone.note, app: "web", atMs: 0 }, ms) });
  const counts = (ms: number): number[] =>
    [after(ms), withTrustedCopies(after(ms))].map((answer) => locateMachines([answer]).length);
  expect([0, MOVE_INDEXED_AFTER_MS, MOVE_COPY_FOR_MS].map(counts)).toEqual([
    [1, 1],
    [0, 1],
    [0, 0],
  ]);
});

test("a row without a note is deleted only if it is older than the move", () => {
  const arrived = at("fra", "web", { number: 1, state: "here", region: "iad", life: 5, origin: "iad", open: true });
  const settling = (writtenMs: number) => planSettling([{ ...at("iad", "web"), writtenMs }, arrived], true);
  expect(settling(5)).toMatchObject({ step: { kind: "depart", region: "iad", read: { writtenMs: 5 } } });
  expect(settling(6)).toEqual({ kind: "ambiguous", regions: ["iad", "fra"] });
});

test("a machine that keeps moving lets go of its first region after a week", () => {
  const note = { number: 3, state: "here", region: "fra", life: 0, origin: "iad" } as const;
  const listedAt = (ms: number): string[] =>
    listed(at("iad", "web"), at("syd", "web", visibleNote({ note, app: "web", atMs: ms }, ms)));
  expect([listedAt(MOVE_NOTES_FOR_MS - 1), listedAt(MOVE_NOTES_FOR_MS)]).toEqual([["syd"], ["iad", "syd"]]);
});
