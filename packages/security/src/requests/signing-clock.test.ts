/** The time in signed requests. */
import { expect, test } from "vitest";
import { LEAD_MAX_MS, SigningClock } from "./signing-clock.ts";

const WALL = 1_800_000_000_000;

test("each request is later than the last, even if the clock is set back", () => {
  const clock = new SigningClock();
  const ticks = [WALL, WALL + 0.5, WALL - 20_000, WALL - 10_000, WALL + 5000].map((wallMs) => clock.tick(wallMs));
  expect(ticks).toEqual([WALL, WALL + 1, WALL + 2, WALL + 3, WALL + 5000]);
});

test("a time that was far ahead is abandoned once the clock is right", () => {
  const clock = new SigningClock();
  clock.tick(WALL + LEAD_MAX_MS);
  expect(clock.tick(WALL)).toBe(WALL);
});
