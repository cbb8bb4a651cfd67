/** From where the key of an expired certificate counts. */
import { asAppError } from "@patina/base";
import { expect, test } from "vitest";
import { checkExpiredHostMayRenew, type Holder, type Returning } from "./judge.js";

const HOST: Returning = { node: "a", isRemoved: false, address: "w.internal", ips: ["10.1.0.5"], from: "10.1.0.5" };
const NAT = { from: "10.9.0.1" };

test.each<[string, Partial<Returning>, string[][], Holder[], string]>([
  ["at its address", {}, [], [{ node: "a", name: "w", address: "w.internal" }], "returns"],
  ["behind a NAT that a join token names", NAT, [["10.1.0.0/16", "10.9.0.1/32"]], [], "returns"],
  ["elsewhere, with a join token for any network", NAT, [[]], [], "address-refused"],
  ["in the network of another join token", NAT, [["10.1.0.0/16"], ["10.9.0.0/16"]], [], "address-refused"],
  ["whose address is another's", {}, [], [{ node: "b", name: "x", address: "w.internal" }], "address-refused"],
  ["that was removed", { isRemoved: true }, [], [], "credential-refused"],
])("a host %s", (_what, changes, networks, holders, outcome) => {
  let code = "returns";
  try {
    checkExpiredHostMayRenew({ ...HOST, ...changes }, networks, holders);
  } catch (thrown) {
    ({ code } = asAppError(thrown));
  }
  expect(code).toBe(outcome);
});
