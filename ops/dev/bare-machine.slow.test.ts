/**
 * Runs the tests' entry points with a PATH that has only Node and Debian's base system. So the case without the packages of
 * ops/dev/debian-packages.sh is also tested on machines that have them, such as CI.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { afterAll, expect, test } from "vitest";
import { BASE_PROGRAMS, programsNeededIn } from "./tidy/programs.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** A command that hangs because of a missing program fails after this time. */
const ENDS_WITHIN_MS = 45_000;
/** The test runner needs about a second of CPU time to load each file, even if it then skips all of its tests. */
const LOADS_FILE_WITHIN_MS = 10_000;

const bin = mkdtempSync(join(tmpdir(), "patina-bare-"));
afterAll(() => rmSync(bin, { recursive: true }));
symlinkSync(process.execPath, join(bin, "node"));
for (const program of BASE_PROGRAMS) {
  const dirs = (process.env["PATH"] ?? "").split(delimiter);
  const found = dirs.map((dir) => join(dir, program)).find((path) => existsSync(path));
  if (found !== undefined) symlinkSync(found, join(bin, program));
}

/**
 * Runs a Node program on the bare machine. The environment is new, so that a nested test runner does not consider itself a
 * worker.
 */
async function run(
  args: readonly string[],
  withinMs = ENDS_WITHIN_MS,
): Promise<{ code: number | null; out: string; err: string }> {
  const env = { PATH: bin, HOME: bin, TMPDIR: bin, NO_COLOR: "1" };
  const child = spawn(process.execPath, args, {
    cwd: ROOT,
    env,
    stdio: ["ignore", "pipe", "pipe"],
    timeout: withinMs,
  });
  const [[code], out, err] = await Promise.all([
    once(child, "close") as Promise<[number | null]>,
    text(child.stdout),
    text(child.stderr),
  ]);
  return { code, out, err };
}

/** The test files that import `needs`, with the programs that each names. */
function needyFiles(): Map<string, string[]> {
  const houses = ["packages", "regional", "global", "ops"];
  const paths = houses.flatMap((house) =>
    readdirSync(join(ROOT, house), { recursive: true, encoding: "utf8" }).map((path) => join(house, path)),
  );
  const tests = paths.filter((path) => path.endsWith(".test.ts") && !path.includes("node_modules"));
  const sources = tests.map((path) => [path, readFileSync(join(ROOT, path), "utf8")] as const);
  const needy = sources.filter(([, source]) => /\bneeds\b.* from "@patina\/base\/testing"/.test(source));
  return new Map(needy.map(([path, source]) => [path, programsNeededIn(source)]));
}

test("tests with a missing program are skipped, and the summary names every missing program", async () => {
  const needy = needyFiles();
  const vitest = ["node_modules/vitest/vitest.mjs", "run", "--config", "ops/dev/vitest.config.ts", "--no-cache"];
  const { code, out } = await run(
    [...vitest, "--tags-filter=needs-program", ...needy.keys()],
    needy.size * LOADS_FILE_WITHIN_MS,
  );
  expect(out).toMatch(/\n0 passed, 0 failed, \d+ skipped\n$/);
  expect(code).toBe(0);
  const programs = [...needy.values()].flat();
  expect(programs).toContain("dig");
  for (const program of [...programs, "radosgw"])
    expect(out).toMatch(new RegExp(`^skipped \\d+: .*\\b${program}\\b`, "m"));
}, 600_000);

test("a benchmark prints only JSON", async () => {
  const { code, out, err } = await run(["ops/bench/src/main.ts", "opening", "--quick", "-o", "json"]);
  expect({ code, err }).toEqual({ code: 0, err: "" });
  for (const line of out.trimEnd().split("\n")) expect(JSON.parse(line)).toMatchObject({ suite: "opening" });
});

test("a scenario names the programs that it lacks", async () => {
  const { code, out } = await run(["ops/scenarios/src/main.ts", "crash"]);
  expect(out).toMatch(/^crash: skipped: not installed: .*\bnft\b/);
  expect(code).toBe(0);
});
