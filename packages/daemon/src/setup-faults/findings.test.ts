/** The guide lists what an agent can find. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { FINDINGS } from "./findings.js";

test("the guide has every finding with its level", () => {
  const guide = readFileSync(new URL("../../../../ops/guide/operate/monitoring.md", import.meta.url), "utf8");
  const rows = [...guide.matchAll(/^\| `([a-z-]+)` +\| (problem|warning|note) /gm)];
  expect(Object.fromEntries(rows.map(([, fault, level]) => [fault, level]))).toEqual(FINDINGS);
});
