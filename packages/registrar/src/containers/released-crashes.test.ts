/**
 * Opens the state file that a registrar of version 0.6.0 (467b11b62) wrote about four containers of a real Podman. The
 * fixture also has the ids, names and states from Podman's last inspection of them.
 */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Container } from "./container.js";
import { CrashWatch } from "./crash-watch.js";

const released = JSON.parse(readFileSync(new URL("../testing/467b11b62.json", import.meta.url), "utf8")) as {
  readonly state: string;
  readonly containers: readonly Omit<Container, "Config">[];
};
const RESTARTED_MS = Date.parse("2027-01-04T04:00:00Z");

test("a crashed container still counts as failing, unlike one that was replaced after the same exit", () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-released-crashes-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, "containers-iad-1.json");
  writeFileSync(path, released.state);
  const watch = new CrashWatch({ dir, worker: "iad-1" });
  const sightings = released.containers.map((it) => ({ container: { ...it, Config: {} } }));

  const judged = watch.judgeAll(sightings, new Set(released.containers.map(({ Id }) => Id)), RESTARTED_MS);
  expect(judged.map(({ Name, State, crash }) => [Name, State.ExitCode, crash?.cause])).toEqual([
    ["/crashed", 1, "the container exited with status 1"],
    ["/replaced", 1, undefined],
    ["/stopped", 143, undefined],
    ["/successor", 0, undefined],
  ]);
  expect(watch.takeProblems()).toEqual([]);
  const exited = (text: string): unknown[] => (JSON.parse(text) as unknown[]).slice(0, 3);
  expect(exited(readFileSync(path, "utf8"))).toMatchObject(exited(released.state));
});
