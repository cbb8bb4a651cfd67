/** Texts that other programs print, and times that could be misread. */
import { expect, test } from "vitest";
import { rewritePrintedTime } from "./printed-time.ts";
import { checkpointArgument, parseTimeToMs } from "./typed-times.ts";

test.each([
  "Tue Dec 29 14:44:13 UTC 2026",
  "Tue Dec 29 15:44:13 CET 2026",
  "Tue Dec 29 03:44:13 PM CET 2026",
  "Tue 29 Dec 2026 09:44:13 AM EST",
  "Tue Dec 29 17:44:13 +03 2026",
  "Tue Dec 29 11:14:13 -0330 2026",
  "Wed Dec 30 01:44:13 AEDT 2026",
  "Tue 2026-12-29 14:44:13 UTC",
  "Tue 2026-12-29 23:44:13 JST",
  "Tue, 29 Dec 2026 14:44:13 GMT",
  "Tuesday, 29-Dec-2026 14:44:13 GMT",
  "Dec-29-2026 14:44:13Z",
  "29/Dec/2026:15:44:13 +0100",
  "December 29, 2026 15:44:13 +0100",
  "December 29, 2026, 15:44:13 (UTC+01:00)",
  "December 29, 2026, 06:44:13 (UTC-08:00)",
  "December 29, 2026, 14:44:13 (UTC)",
  "December 29, 2026 at 8:14:13\u202fPM GMT+5:30",
  "Dec. 29, 2026, 9:44:13 a.m. UTC\u221205:00",
  "2026-12-29 15:44:13 (UTC+01:00)",
  "2026-12-29 15:44:13.000 CET",
  "2026-12-29 22:44:13 +0800 CST",
  "2026/12/29 15:44:13 GMT +0100",
  "Tue Dec 29 2026 15:44:13 GMT+0100 (Central European Standard Time)",
])("%s is read", (text) => {
  expect(parseTimeToMs(text)).toBe(Date.parse("2026-12-29T14:44:13Z"));
  expect(checkpointArgument(text)).toBe("2026-12-29T14:44:13.000Z");
});

test.each(["Dec 29, 2026, 2:44:13 PM", "29 December 2026", "2026/12/29", "2026/1/5 7:05", "Sept 2026"])(
  "%s is in this computer's zone",
  (text) => {
    expect(parseTimeToMs(text)).toBe(Date.parse(text));
  },
);

test.each([
  "Tue Dec 29 14:44:13 CST 2026",
  "01/12/2026 12:00",
  "2030",
  "Dec 29 14:44:13",
  "December 29, 2026, 17:30:00 (Berlin)",
  "December 29, 2026, 17:30:00 (UTC+25:00)",
  "December 29, 2026, 17:30:00 UTC (UTC+01:00)",
  "December 29, 2026, 17:30:00 18:00:00",
  "December 29 30, 2026",
  "before December 29, 2026",
  "Mon 2026-12-29 14:44:13 UTC",
  "Tue 2026-12-29 14:44:13 UTC; 5min later",
  "2026-12-29 19:33-19:40",
  "29 junk 2026 19:33",
])("%s is refused", (text) => {
  expect(() => parseTimeToMs(text)).toThrow(/(It must be|Write) a time such as/);
});

test.each([
  ["Tue 2026-12-29 14:44:13 IST", "IST is the name of several time zones"],
  ["31 Nov 2026 12:00 UTC", "there is no day 2026-11-31"],
])("%s is not taken for a checkpoint's id", (text, cause) => {
  expect(() => checkpointArgument(text)).toThrow(cause);
});

test("the age that `systemctl status` adds to a time changes nothing", () => {
  expect(rewritePrintedTime("Tue 2026-12-29 15:44:13 CET; 1h 5min ago", "UTC")).toBe("2026-12-29 15:44:13 +01:00");
});

test("PST is refused where `date` prints it for another zone", () => {
  const text = "Tue Dec 29 22:44:13 PST 2026";
  expect(rewritePrintedTime(text, "Europe/Berlin")).toBe("2026-12-29 22:44:13 -08:00");
  expect(() => rewritePrintedTime(text, "Asia/Manila")).toThrow("several time zones");
});

test.each(["latest", "regions", "0000000001-20261229T144413Z-d0-0123abcd"])("%s is no time", (text) => {
  expect(checkpointArgument(text)).toBe(text);
});

test("a time of day that is about to come selects no checkpoint of yesterday", () => {
  const zone = new Date().getUTCHours() < 12 ? 0 : -12; // Keeps the next hour within the same day.
  const soon = `${new Date(Date.now() + (zone + 1) * 3_600_000).toISOString().slice(11, 16)} UTC${zone === 0 ? "" : zone}`;
  expect(() => checkpointArgument(soon)).toThrow("is still in the future");
  expect(Date.now() - Date.parse(checkpointArgument(`yesterday ${soon}`))).toBeGreaterThan(22 * 3_600_000);
});
