/**
 * Ends a test run with the reasons for skipped tests and the names of failed ones, one line each, and always the same last line:
 * `N passed, M failed, K skipped`. Also ends a run that hangs: a test's own timeout cannot stop a loop that never returns.
 */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import type { Reporter, TestCase, TestModule } from "vitest/node";

/** The proof of a long run takes this long, if it is asked for. */
const SOAK_MINUTES = Number(process.env["PATINA_SOAK_MINUTES"] ?? 0);
/** The longest other file takes ten minutes. */
const FILE_MS_MAX = (20 * Number(process.env["PATINA_PROOF"] ?? 1) + 2 * SOAK_MINUTES) * 60_000;

declare module "vitest" {
  interface TaskMeta {
    /** Set by `needs` and `skipBecause` of @patina/base/testing. */
    readonly skipReason?: string;
  }
}

export default class SummaryReporter implements Reporter {
  readonly #running = new Map<string, NodeJS.Timeout>();
  /** The `patina` commands that were still running when a test timed out. */
  readonly #unfinishedCommands = new Set<string>();

  onTestCaseResult(test: TestCase): void {
    if (!test.result().errors?.some(({ message }) => message.startsWith("Test timed out"))) return;
    for (const command of runningCommands()) this.#unfinishedCommands.add(command);
  }

  onTestModuleStart({ moduleId }: TestModule): void {
    this.#running.set(
      moduleId,
      setTimeout(() => endHungRun(moduleId), FILE_MS_MAX),
    );
  }

  onTestModuleEnd({ moduleId }: TestModule): void {
    clearTimeout(this.#running.get(moduleId));
    this.#running.delete(moduleId);
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly unknown[]): void {
    const counts = { passed: 0, failed: 0, skipped: 0, pending: 0 };
    const failures = [...modules.flatMap(failuresIn), ...unhandledErrors.map(() => "an error outside every test")];
    const reasons = new Map<string, number>();
    for (const module of modules) {
      const tests = [...module.children.allTests()];
      for (const test of tests) counts[test.result().state]++;
      for (const reason of tests.flatMap((test) => whySkipped(test) ?? []))
        reasons.set(reason, (reasons.get(reason) ?? 0) + 1);
    }
    if (failures.length > 0) process.exitCode = 1;
    const lines = [
      ...[...reasons].sort(([, a], [, b]) => b - a).map(([reason, tests]) => `skipped ${tests}: ${reason}\n`),
      ...[...this.#unfinishedCommands].map((command) => `running at a timeout: ${command}\n`),
      ...failures.map((failure) => `FAILED: ${failure}\n`),
    ];
    const [failed, skipped] = [failures.length, counts.skipped + counts.pending];
    process.stdout.write(`\n${lines.join("")}${counts.passed} passed, ${failed} failed, ${skipped} skipped\n`);
  }
}

/**
 * Lists each running `patina` command with its age, its CPU time and the kernel function in which it waits. `epoll`
 * means that the command is waiting for I/O or a timer, and `futex` means that its main thread is blocked.
 */
function runningCommands(): string[] {
  const { error, stdout } = spawnSync("ps", ["-eww", "-o", "etime,time,wchan:20,args"], { encoding: "utf8" });
  return error === undefined ? stdout.split("\n").filter((line) => line.includes("/bin/patina.js ")) : [];
}

function failuresIn(module: TestModule): string[] {
  const [file, tests] = [module.relativeModuleId, [...module.children.allTests()]];
  const failed = tests.filter((test) => test.result().state === "failed");
  if (failed.length > 0) return failed.map((test) => `${file} > ${test.fullName}`);
  // A file that fails to load, or a failing hook, fails the run without failing a test.
  if (module.state() === "failed") return [file];
  if (module.state() === "pending" || module.state() === "queued") return [`${file} has not finished`];
  return tests.length === 0 ? [`${file} has no test: give it one that is skipped with a reason`] : [];
}

/** A test that gives no reason is named by its file, so that no skip goes unseen. */
function whySkipped(test: TestCase): string | undefined {
  return test.result().state === "skipped"
    ? (test.meta().skipReason ?? `in ${test.module.relativeModuleId}`)
    : undefined;
}

function endHungRun(moduleId: string): never {
  process.stdout.write(`\nFAILED: ${moduleId} has run for ${FILE_MS_MAX / 60_000} minutes, so the run was ended\n`);
  // A process in an endless loop would not notice that its parent has ended.
  const list = `/proc/self/task/${process.pid}/children`;
  const children = existsSync(list) ? readFileSync(list) : spawnSync("pgrep", ["-P", String(process.pid)]).stdout;
  for (const pid of String(children).match(/\d+/g) ?? []) process.kill(Number(pid), "SIGKILL");
  process.exit(1);
}
