/** Which missing versions are overdue. */
import { HeldTable, type Now, Ranges } from "@patina/base";
import { expect, test } from "vitest";
import { Offers } from "./offers.ts";

const [BUSY, STUCK] = ["a".repeat(48), "b".repeat(48)];
const at = (seconds: number): Now => ({ monotonicMs: seconds * 1000, wallMs: seconds * 1000 });

/** Each second, one origin is a version ahead, and the other has a version that never arrives. */
function after(seconds: number): { offers: Offers; held: HeldTable } {
  const held = new HeldTable();
  const offers = new Offers({ held });
  for (let second = 0; second <= seconds; second++) {
    held.set(BUSY, { head: second + 1, gaps: Ranges.empty });
    offers.note(BUSY, Ranges.of(second + 2, second + 2), at(second));
    offers.note(STUCK, Ranges.of(1, 1), at(second));
  }
  return { offers, held };
}

test("a version is overdue after a minute, until it arrives", () => {
  expect(after(59).offers.overdue(at(59))).toBeUndefined();
  const { offers, held } = after(60);
  expect(offers.overdue(at(60))).toEqual({ origin: STUCK, forMs: 60_000 });
  held.set(STUCK, { head: 1, gaps: Ranges.empty });
  expect(offers.overdue(at(60))).toBeUndefined();
});

test("a version that no peer offers any more is not overdue", () => {
  expect(after(60).offers.overdue(at(120))).toBeUndefined();
});
