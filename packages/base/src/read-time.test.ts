/** Times as people type them, for a writer in Berlin. */
import { expect, test } from "vitest";
import { readTime } from "./read-time.ts";

const nowMs = Date.parse("2026-12-28T09:30:00Z");
const isSummer = (atMs: number): boolean =>
  atMs >= Date.parse("2026-03-29T01:00Z") && atMs < Date.parse("2026-10-25T01:00Z");
const berlin = { nowMs, zoneMsAt: (atMs: number) => (isSummer(atMs) ? 2 : 1) * 3_600_000 };

test.each([
  ["10 minutes ago", "2026-12-28T09:20Z"],
  ["10min", "2026-12-28T09:20Z"],
  ["1h30m ago", "2026-12-28T08:00Z"],
  ["an hour ago", "2026-12-28T08:30Z"],
  ["2 weeks ago", "2026-12-14T09:30Z"],
  ["90s", "2026-12-28T09:28:30Z"],
  ["now", "2026-12-28T09:30Z"],
  ["09:15", "2026-12-28T08:15Z"],
  ["9:15 UTC", "2026-12-28T09:15Z"],
  ["23:40", "2026-12-27T22:40Z"],
  ["12:05 am", "2026-12-27T23:05Z"],
  ["yesterday 9:15pm", "2026-12-27T20:15Z"],
  ["today 23:40", "2026-12-28T22:40Z"],
  ["2026-12-28 09:15 UTC", "2026-12-28T09:15Z"],
  ["2026-12-28 09:15:07+01", "2026-12-28T08:15:07Z"],
  ["2026-12-28 09:15:07 -0530", "2026-12-28T14:45:07Z"],
  ["2026-12-28 09:15 UTC+1", "2026-12-28T08:15Z"],
  ["2026-12-28T09:15:07.123456789Z", "2026-12-28T09:15:07.123Z"],
  ["2026-12-28T24:00:00Z", "2026-12-29T00:00Z"],
  ["2026-12-28T09:15", "2026-12-28T08:15Z"],
  ["2026-07-01 09:15", "2026-07-01T07:15Z"],
  ["2026-03-29 01:30", "2026-03-29T00:30Z"],
  ["2028-02-29", "2028-02-29T00:00Z"],
  ["20261228T091507.250Z", "2026-12-28T09:15:07.250Z"],
  ["1798449300", "2026-12-28T09:15Z"],
  ["@1798449300.5", "2026-12-28T09:15:00.500Z"],
  ["1798449300000", "2026-12-28T09:15Z"],
])("%s is %s", (typed, meant) => {
  expect(readTime(typed, berlin)?.atMs).toBe(Date.parse(meant));
});

test.each(["", "latest", "10", "25:00", "09:61", "13:00 pm", "09:15 CET", "yesterday", "2 months ago", "9999999d"])(
  "%j is no time",
  (typed) => expect(readTime(typed, berlin)).toBeUndefined(),
);

test.each(["2027-02-29T00:00:00Z", "2027-04-31 00:00+02", "2027-13-01"])("%s is refused", (typed) => {
  expect(() => readTime(typed, berlin)).toThrow("there is no day");
});

test("an agent does not guess its caller's time zone", () => {
  expect(() => readTime("2026-12-28 09:15", { nowMs })).toThrow("does not include a time zone");
  expect(readTime("2h", { nowMs })).toEqual({ atMs: nowMs - 7_200_000, ageMs: 7_200_000 });
});
