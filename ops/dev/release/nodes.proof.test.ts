/** The tests run on one version of Node, and Patina supports several. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { expect, test } from "vitest";

const RELEASE = fileURLToPath(new URL("main.mjs", import.meta.url));

test("the tour succeeds on the oldest and the newest Node", { timeout: 900_000 }, async () => {
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [RELEASE, "26.0.0", "latest"]);
  expect(stdout + stderr).toMatch(/ok +the tour on Node v26\.0\.0[^]*ok +the tour on Node v/);
});
