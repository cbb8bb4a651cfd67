/** What the built command loads, which decides how quickly it starts. V8's coverage report lists the loaded files. */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, expect, test } from "vitest";

const PATINA = fileURLToPath(new URL("../bin/patina.js", import.meta.url));
/** Makes a command fail if it uses `Intl`, even through a function that a module calls on import. */
const WITHOUT_INTL = "--import=data:text/javascript,delete globalThis.Intl";

const dir = mkdtempSync(join(tmpdir(), "patina-start-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

/** Returns the command's output, and the code of each file that it has loaded. */
function run(...args: string[]): { stdout: string; files: string[] } {
  const reports = mkdtempSync(join(dir, "coverage-"));
  const env = { NODE_V8_COVERAGE: reports, XDG_CONFIG_HOME: dir };
  const { stdout } = spawnSync(process.execPath, [WITHOUT_INTL, PATINA, ...args], { cwd: dir, env, encoding: "utf8" });
  const report = readFileSync(join(reports, readdirSync(reports)[0] ?? ""), "utf8");
  const { result } = JSON.parse(report) as { result: { url: string }[] };
  const files = result.flatMap(({ url }) => (url.startsWith("file:") ? readFileSync(new URL(url), "utf8") : []));
  return { stdout, files };
}

test.each(["--version", "--help"])("%s loads no command", (flag) => {
  const { stdout, files } = run(flag);
  expect(stdout).toMatch(/^(\d+\.|Usage)/);
  expect(files.join("").length).toBeLessThan(200_000);
});

test("loading all commands does not use Intl", () => {
  expect(run("completion", "bash").stdout).toContain("patina region restore");
});

test("status reads a fleet directory with a few files, and without an agent's code", () => {
  run("fleet", "init", "--region", "iad");
  const { stdout, files } = run("status");
  expect(stdout).toContain("agents ready");
  expect(files.length).toBeLessThan(12);
  expect(files.join("").length).toBeLessThan(1_200_000);
});
