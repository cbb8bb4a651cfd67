/** The file of silent members stays readable after an upgrade. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Daemon } from "@patina/daemon";
import { expect, onTestFinished, test } from "vitest";
import { openDownNodesFile } from "./silent-nodes.ts";

test("reads the silent.json that an agent of 00e4f0f2 wrote", () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-silent-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, "silent.json"), '["6f9379913d84fb4c5fd3aa07b5d69d4f"]');
  const daemon = { config: { node_dir: dir }, onStop: () => undefined } as unknown as Daemon;
  expect(openDownNodesFile(daemon).read()).toEqual(["6f9379913d84fb4c5fd3aa07b5d69d4f"]);
});
