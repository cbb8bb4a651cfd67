/** Runs one entry's test file with vitest. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync } from "node:fs";
import { dirname } from "node:path";
import { fileURLToPath } from "node:url";
import type { Entry } from "./entries.ts";
import type { TestReport } from "./verdicts.ts";

const SUPERVISOR = fileURLToPath(new URL("./supervisor.worker.ts", import.meta.url));
const VITEST = ["node_modules/vitest/vitest.mjs", "run", "--config", "ops/dev/vitest.config.ts"];
/** Patina's other variables can change what a test checks, and a recorded result must always mean the same. */
const PASSED_ON = ["PATINA_KEEP", "PATINA_SCREENSHOTS"];

export interface TestRun {
  /** The checkout, or a copy of it. */
  readonly dir: string;
  /** Gets everything that the test prints. */
  readonly log: string;
  readonly signal: AbortSignal;
}

/** The variables of this process that tests do not get. */
export function withheldVariables(): string[] {
  return Object.keys(process.env).filter((name) => name.startsWith("PATINA_") && !PASSED_ON.includes(name));
}

/** Rejects if the signal ends the run. */
export async function runTestFile(entry: Entry, { dir, log, signal }: TestRun): Promise<TestReport> {
  signal.throwIfAborted();
  const reportFile = `${log}.json`;
  mkdirSync(dirname(log), { recursive: true });
  rmSync(reportFile, { force: true });
  const own = {
    NO_COLOR: "1",
    PATINA_TIERS: "quick,slow,proof",
    PATINA_TEST_FILE: entry.file,
    PATINA_TEST_REPORT: reportFile,
  };
  const withheld = Object.fromEntries(withheldVariables().map((name) => [name, undefined]));
  // A planted bug needs only the first failure, and no search for its smallest cause.
  const [bail, noShrinking] = entry.bug === undefined ? [[], {}] : [["--bail", "1"], { PATINA_SHRINK: "0" }];
  const output = openSync(log, "w");
  const child = spawn(process.execPath, [SUPERVISOR, ...VITEST, ...bail], {
    cwd: dir,
    env: { ...process.env, ...withheld, ...own, ...noShrinking, ...entry.env },
    stdio: ["pipe", output, output],
    detached: true, // Ctrl-C must not reach the test, which would then look as if it had failed.
  });
  closeSync(output);
  const end = (): void => void child.stdin?.destroy();
  let isLate = false;
  const deadline = setTimeout(() => {
    isLate = true;
    end();
  }, entry.secondsMax * 1000);
  signal.addEventListener("abort", end);
  const [status] = (await once(child, "exit")) as [number | null];
  signal.removeEventListener("abort", end);
  clearTimeout(deadline);
  signal.throwIfAborted();

  if (isLate) return failure(`it has not finished within ${entry.secondsMax} s`, ["File timed out"]);
  const report = existsSync(reportFile) ? (JSON.parse(readFileSync(reportFile, "utf8")) as TestReport) : undefined;
  if (report !== undefined && (status === 0 || report.failures.length > 0)) return report;
  return failure(`vitest exited with status ${status}, and named no failed test`, []);
}

function failure(test: string, errors: string[]): TestReport {
  return { passed: 0, failures: [{ test, errors }], skips: [] };
}
