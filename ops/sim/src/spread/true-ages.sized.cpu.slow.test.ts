/** No copy claims to be younger than it is, and one sick member ages no other's writes. `true-ages.proof.test.ts` has 500 members. */
import { sized } from "@patina/base/testing";
import { describe, expect, test } from "vitest";
import { type Drop, playFault } from "./true-ages.ts";

const DROPS: readonly Drop[] = ["all", "one way", "tcp", "mtu"];
const TRUE = { falseAges: 0, agedBystanders: 0, unhealed: 0 };

describe.each([4, sized(14, 50)])("among %i members", (nodes) => {
  test.each(DROPS)("a drop (%s) around one member ages only its writes, and its own copy", (drop) => {
    const figures = playFault({ nodes, sick: 1, drop, forMs: 32_000 });
    expect(figures).toMatchObject(TRUE);
    expect(figures.noticedMs).toBeLessThanOrEqual(10_000);
    expect(figures.stalled).toBeGreaterThan(0);
  });

  test.each(DROPS)("a drop (%s) between two halves ages every copy", (drop) => {
    const figures = playFault({ nodes, sick: nodes / 2, drop, forMs: 32_000 });
    expect(figures).toMatchObject({ ...TRUE, stalled: nodes });
    // Small packets prove idle members current, so for a moment only the writers are late.
    expect(figures.noticedMs).toBeLessThanOrEqual(drop === "mtu" ? 7000 : 5000);
  });
});
