/** Opens a fleet that the command of version 0.6.0 (467b11b62) discovered and remembered. Its region has its own store. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { rememberedFleet } from "./remembered-fleets.ts";

/** The text of each file, by its path in the user's configuration directory. */
const files = JSON.parse(readFileSync(new URL("../testing/467b11b62.json", import.meta.url), "utf8")) as Readonly<
  Record<string, string>
>;

test("a remembered fleet keeps its agents, its stores and the cluster of its entry agent", () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-released-fleets-"));
  vi.stubEnv("XDG_CONFIG_HOME", dir);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(dir, { recursive: true });
  });
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, name)), { recursive: true });
    writeFileSync(join(dir, name), text);
  }

  const fleet = rememberedFleet("https://127.0.1.2:23127");
  expect([fleet]).toMatchObject(Object.values(files).map((text): unknown => JSON.parse(text)));
  expect(fleet).toMatchObject({ entry_cluster: "iad", checkpoints_by_cluster: { global: "file:///srv/checkpoints" } });
});
