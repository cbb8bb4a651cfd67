/** From where the key of an expired certificate counts, and which removals prevent a renewal. */
import { asAppError } from "@patina/base";
import { expect, test } from "vitest";
import { checkExpiredHostMayRenew, checkNotRemoved, type Holder, type Returning } from "./judge.ts";

const HOST: Returning = { node: "a", address: "w.internal", ips: ["10.1.0.5"], from: "10.1.0.5" };
const NAT = { from: "10.9.0.1" };

test.each<[string, Partial<Returning>, string[][], Holder[], string]>([
  ["at its address", {}, [], [{ node: "a", name: "w", address: "w.internal" }], "returns"],
  ["behind a NAT that a join token names", NAT, [["10.1.0.0/16", "10.9.0.1/32"]], [], "returns"],
  ["elsewhere, with a join token for any network", NAT, [[]], [], "address-refused"],
  ["in the network of another join token", NAT, [["10.1.0.0/16"], ["10.9.0.0/16"]], [], "address-refused"],
  ["whose address is another's", {}, [], [{ node: "b", name: "x", address: "w.internal" }], "address-refused"],
])("a host %s", (_what, changes, networks, holders, outcome) => {
  let code = "returns";
  try {
    checkExpiredHostMayRenew({ ...HOST, ...changes }, networks, holders);
  } catch (thrown) {
    ({ code } = asAppError(thrown));
  }
  expect(code).toBe(outcome);
});

test("a removal stops neither the next host with that name, nor a host that has since been renamed", () => {
  const orders = new Map([["w", { removal: { atMs: 1, detail: ["a"] } }]]);
  expect(() => checkNotRemoved("a", "w", orders, "iad")).toThrow("an operator has removed it");
  expect(() => checkNotRemoved("b", "w", orders, "iad")).not.toThrow();
  expect(() => checkNotRemoved("a", "renamed", orders, "iad")).not.toThrow();
});
