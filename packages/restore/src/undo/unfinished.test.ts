/** A repeated undo uses the start time of its first attempt, and never guesses that time. */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hlcFromMs } from "@patina/base";
import { afterEach, beforeEach, expect, test } from "vitest";
import { UnfinishedUndo } from "./unfinished.ts";

const BEGAN = hlcFromMs(Date.UTC(2026, 0, 1));
let dir: string;
const attempt = (region = "iad"): UnfinishedUndo => new UnfinishedUndo(dir, [region], expect.unreachable);

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-unfinished-"));
  attempt().saveStartTime(BEGAN);
});
afterEach(() => rmSync(dir, { recursive: true }));

test("the start time applies to the same undo until it has finished", () => {
  expect([attempt().began, attempt("fra").began]).toEqual([BEGAN, undefined]);
  attempt().forget();
  expect(attempt().began).toBeUndefined();
});

test.each(["", "\0\0\0", String(BEGAN).slice(0, 9)])("the damaged start time %j is refused", (text) => {
  for (const name of readdirSync(dir)) writeFileSync(join(dir, name), text);
  expect(() => attempt()).toThrow("is damaged");
});
