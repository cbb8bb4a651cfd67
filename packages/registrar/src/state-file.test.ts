/** The files in which the registrar remembers things stay readable after an upgrade. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { StateFile } from "./state-file.ts";

test("reads the marker that a registrar of 00e4f0f2 wrote while it followed Consul", () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-state-file-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, "follows-iad-1.json"), "true");
  const markerOf = (worker: string): unknown => new StateFile({ dir, worker }, "follows").read();
  expect([markerOf("iad-1"), markerOf("iad-2")]).toEqual([true, undefined]);
});
