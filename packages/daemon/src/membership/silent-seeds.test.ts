/** Which seeds count as silent. */
import { expect, test } from "vitest";
import { SilentSeeds } from "./silent-seeds.ts";

test("a seed is silent until a member sends from its address, unless it is this agent itself", () => {
  const addresses = new Map([
    ["one:1", "10.0.0.1:1"],
    ["two:1", "10.0.0.2:1"],
    ["me:1", "10.0.0.3:1"],
    ["10.0.0.3:1", "10.0.0.3:1"],
  ]);
  const own: string[] = [];
  const seeds = new SilentSeeds({
    onOwn: (seed) => own.push(seed),
    seeds: ["one:1", "two:1", "me:1", "unknown:1"],
    self: "10.0.0.3:1",
    resolve: (seed, use) => {
      const address = addresses.get(seed);
      if (address !== undefined) use(address);
    },
  });
  seeds.resolveAll();
  expect(own).toEqual(["me:1"]);
  expect(seeds.list).toEqual(["one:1", "two:1", "unknown:1"]);
  for (const from of ["10.0.0.1:1", "10.0.0.9:1"]) seeds.onHeard(from);
  expect(seeds.list).toEqual(["two:1", "unknown:1"]);
});
