/** How `patina import` selects its cluster. */
import { expect, test } from "vitest";
import { agentFinder } from "./import.ts";

test("the target is reported as missing only if neither option is given", async () => {
  const fleet = { regions: {}, global: [] };
  expect(() => agentFinder(fleet, {})).toThrow("the target is missing");
  await expect(agentFinder(fleet, { region: "global", global: true })()).rejects.toThrow("router");
});
