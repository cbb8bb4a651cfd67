/** Ages in a cluster so large that each member asks only a sample of the others. */
import { expect, test } from "vitest";
import { playFault } from "./true-ages.ts";

const TRUE = { falseAges: 0, agedBystanders: 0, unhealed: 0 };

test("among 500 members, one without TCP ages only its own writes, and all learn of it", () => {
  const figures = playFault({ nodes: 500, sick: 1, drop: "tcp", forMs: 20_000 });
  expect(figures).toMatchObject(TRUE);
  expect(figures.noticedMs).toBeLessThanOrEqual(15_000);
}, 600_000);

test("among 200 members, no sample hides an even split", () => {
  const figures = playFault({ nodes: 200, sick: 100, drop: "tcp", forMs: 12_000 });
  expect(figures).toMatchObject(TRUE);
  expect(figures.noticedMs).toBeLessThanOrEqual(5000);
}, 600_000);
