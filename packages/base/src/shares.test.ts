/** Who gives way in a full budget. */
import { expect, test } from "vitest";
import { FairShares } from "./shares.ts";

function filledBy(share: string, ...items: number[]): FairShares<number> {
  const shares = new FairShares<number>();
  for (const item of items) shares.hold(item, share);
  return shares;
}

test("the greediest caller gives way until the other has as much", () => {
  const shares = filledBy("greedy", 1, 2, 3, 4);
  expect(shares.itemToEvictFor("greedy")).toBeUndefined();
  for (const oldest of [1, 2]) {
    expect(shares.itemToEvictFor("other")).toBe(oldest);
    shares.delete(oldest);
    shares.hold(10 + oldest, "other");
  }
  expect([shares.itemToEvictFor("other"), shares.itemToEvictFor("greedy")]).toEqual([undefined, undefined]);
});

test("a modest caller keeps an item that a greedy one also holds, but two greedy ones do not shield each other", () => {
  const shares = filledBy("greedy", 1, 2, 3, 4, 5, 6);
  shares.hold(1, "modest");
  expect(shares.itemToEvictFor("new")).toBe(2);
  for (const item of [2, 3, 4, 5, 6]) shares.hold(item, "twin");
  expect(shares.itemToEvictFor("new")).toBeGreaterThan(1);
});

test("an item counts for a caller that still holds it, and is gone with the last one", () => {
  const shares = filledBy("a", 1, 1);
  shares.hold(1, "b");
  const payers = ["a", "a", "b"].map((share) => (shares.release(1, share), shares.payerOf(1)));
  expect([payers, shares.size]).toEqual([["a", "b", undefined], 0]);
});
