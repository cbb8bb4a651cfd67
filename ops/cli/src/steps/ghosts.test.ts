/** The hint about apps that the index still lists for a region. */
import { expect, test } from "vitest";
import { staleIndexHints } from "./ghosts.ts";

test("the suggested command withdraws apps from the fleet that was checked", () => {
  const index = { apps: 2, answered: ["iad"], ghosts: ["a@iad:up", "b@iad:up"], missing: [] };
  expect(staleIndexHints(index, { fleet: "staging.json" })).toEqual([
    expect.stringContaining(": patina apps withdraw --region iad --fleet staging.json\n"),
  ]);
});
