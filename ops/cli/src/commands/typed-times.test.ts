/** Texts that other programs print, and times that could be misread. */
import { expect, test } from "vitest";
import { checkpointArgument, timeArgument } from "./typed-times.js";

test.each(["Tue Dec 29 14:44:13 UTC 2026", "Tue, 29 Dec 2026 14:44:13 GMT", "December 29, 2026 15:44:13 +0100"])(
  "%s is read",
  (text) => {
    expect(timeArgument(text)).toBe(Date.parse("2026-12-29T14:44:13Z"));
  },
);

test.each(["Tue Dec 29 14:44:13 CST 2026", "01/12/2026 12:00", "31 Nov 2026 12:00 UTC", "2030"])(
  "%s is refused",
  (text) => {
    expect(() => timeArgument(text)).toThrow("It is a time such as");
  },
);

test("a time of day that is about to come selects no checkpoint of yesterday", () => {
  const zone = new Date().getUTCHours() < 12 ? 0 : -12; // Keeps the next hour within the same day.
  const soon = `${new Date(Date.now() + (zone + 1) * 3_600_000).toISOString().slice(11, 16)} UTC${zone === 0 ? "" : zone}`;
  expect(() => checkpointArgument(soon)).toThrow("has not come yet");
  expect(Date.now() - Date.parse(checkpointArgument(`yesterday ${soon}`))).toBeGreaterThan(22 * 3_600_000);
});
