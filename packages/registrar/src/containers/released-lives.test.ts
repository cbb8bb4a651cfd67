/**
 * Reads the state file that a registrar of version 0.7.0 (e1dc80935) wrote about five containers of a real Podman. The
 * fixture also has the last inspections of the four that still existed.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { SETTINGS } from "../testing/watched-engine.ts";
import { ContainerModel } from "./container-model.ts";
import type { Container } from "./container.ts";
import { SavedLives } from "./saved-lives.ts";

const released = JSON.parse(readFileSync(new URL("../testing/e1dc80935.json", import.meta.url), "utf8")) as {
  readonly at: string;
  readonly state: string;
  readonly containers: readonly Container[];
};

test("crashed containers still count as failing, even one that Podman has removed", () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-released-lives-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, "containers-iad-1.json"), released.state);
  const [nowMs, inspections] = [Date.parse(released.at), released.containers];
  const [[, { boot }]] = JSON.parse(released.state) as [[id: string, { boot: string }]];
  const saved = new SavedLives({ dir, worker: "iad-1" }, boot);
  const model = new ContainerModel(SETTINGS, saved.read(nowMs));
  const existingIds = new Set(inspections.map(({ Id }) => Id));
  const judged = model.judge({ inspections, existingIds, isPodman: true }, nowMs);
  expect(Object.fromEntries(judged.map(({ Name, crash }) => [Name, crash?.cause ?? "no failure"]))).toEqual({
    "/crashed": "the container exited with status 3",
    "/removed": expect.stringContaining("status 3"),
    "/replaced": "no failure",
    "/stopped": "no failure",
    "/successor": "no failure",
  });
  expect(saved.takeProblems()).toEqual([]);
});
