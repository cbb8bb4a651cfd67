/** When another member with this agent's address counts as running. */
import type { Member } from "@patina/membership";
import { expect, test } from "vitest";
import { SharedAddress } from "./shared-address.ts";

const HERE = "worker-1:7946";
const member = (more: Partial<Member>): Member => {
  return { nodeId: "b", boot: 1, incarnation: 0, state: "alive", address: HERE, meta: { api: "http://b" }, ...more };
};

test("only a running agent shares the address, and not the record of a node that was replaced on this machine", () => {
  const address = new SharedAddress();
  const look = (nowMs: number, more: Partial<Member>): number => address.check(HERE, [member(more)], nowMs).length;
  expect(look(0, {})).toBe(0);
  expect([look(5000, { state: "suspect" }), look(9000, { state: "dead" })]).toEqual([0, 0]);
  expect(look(10_000, { incarnation: 1 })).toBe(1); // It has refuted that it is dead.
  expect([look(20_000, { incarnation: 1, state: "dead" }), look(71_000, { incarnation: 1, state: "dead" })]).toEqual([
    1, 0,
  ]);
  expect(look(72_000, { incarnation: 2, address: "worker-2:7946" })).toBe(0);
});

test("a member that is suspected all the time, but never dead, runs", () => {
  const address = new SharedAddress();
  const found = [0, 170_000, 181_000].map((nowMs) => address.check(HERE, [member({ state: "suspect" })], nowMs).length);
  expect(found).toEqual([0, 0, 1]);
});
