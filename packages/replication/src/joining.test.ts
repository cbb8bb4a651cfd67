/** When an empty agent may speak for its cluster. */
import { Ranges } from "@patina/base";
import { expect, test } from "vitest";
import { Joining } from "./joining.ts";
import { idOf, ModelDatabase, originOf } from "./testing/model-store.ts";

test("a newcomer that has caught up only with another newcomer goes on waiting", () => {
  const database = new ModelDatabase(1);
  const joining = new Joining(database, true, ["seed:1"]);
  const waitsKnowing = (enlisted: number[]): boolean => {
    database.members = { ...database.members, roster: () => enlisted.map(idOf) };
    joining.finishIfMembersListed(() => [2, 3, 4].map(idOf));
    return joining.isWaiting;
  };
  expect([waitsKnowing([1, 2]), waitsKnowing([1, 2, 3])]).toEqual([true, true]);
  joining.acceptMajorityFromNow();
  expect([waitsKnowing([1, 2]), waitsKnowing([1, 2, 3])]).toEqual([true, false]);
});

test("an agent without seeds founds a cluster, unless a peer holds an earlier database of its node", () => {
  const joining = new Joining(new ModelDatabase(1), true, []);
  const waitsAfter = (origin: string): boolean => {
    joining.onHoldings(new Map([[origin, { head: 1, gaps: Ranges.empty }]]));
    return joining.isWaiting;
  };
  expect([waitsAfter(originOf(2)), waitsAfter(idOf(1) + "7".repeat(16))]).toEqual([false, true]);
});
