/** The configurations of a local fleet. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "@patina/base";
import { afterAll, expect, test } from "vitest";
import { writeLayout } from "./config-files.ts";
import { layoutOf } from "./layout.ts";

const dir = mkdtempSync(join(tmpdir(), "patina-layout-"));
afterAll(() => rmSync(dir, { recursive: true }));

test("machines belong to workers in a new region, and data of the first release keeps its schema", () => {
  const shape = {
    dir,
    regions: ["iad", "lhr"],
    agentsPerRegion: 1,
    globalAgents: 1,
    basePort: 7100,
    holdDownMs: undefined,
  };
  const layout = layoutOf(shape);
  const [old, fresh] = ["iad-1", "lhr-1"].map((name) =>
    must(
      layout.agents.find((agent) => agent.name === name),
      name,
    ),
  );
  if (old === undefined || fresh === undefined) throw new Error("two agents");
  mkdirSync(old.node_dir, { recursive: true });
  writeFileSync(old.config, 'worker = "iad-1"\n');
  const hasOwners = (): boolean[] =>
    [old, fresh].map(({ config }) => readFileSync(config, "utf8").includes("machine_owners = true"));
  writeLayout(layout, shape);
  expect(hasOwners()).toEqual([false, true]);
  mkdirSync(fresh.node_dir, { recursive: true });
  writeLayout(layout, shape); // The fleet is started again.
  expect(hasOwners()).toEqual([false, true]);
});
