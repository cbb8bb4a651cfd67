/**
 * Ends a test run with the reasons for skipped tests and the names of failed ones, one line each, and always the same last line:
 * `N passed, M failed, K skipped`. Also ends a run that hangs: a test's own timeout cannot stop a loop that never returns.
 */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { type Failure, hasTrait, killDescendants, type TestReport, tierOf } from "@patina/proofs";
import type { Reporter, SerializedError, TestModule, TestCase } from "vitest/node";

/** The proof runner sets this, and limits the time itself. */
const REPORT_FILE = process.env["PATINA_TEST_REPORT"];
/** CI provides everything that tests need, so there a skip is a failure. */
const FORBIDS_SKIPS = process.env["PATINA_NO_SKIPS"] === "1";
/** At CI's lowest priority, a file that only computes may have to wait for all other files. */
const FILE_MINUTES_MAX = { cpu: 60, other: 20 } as const;

declare module "vitest" {
  interface TaskMeta {
    /** Set by `needs` and `skipBecause` of @patina/base/testing. */
    readonly skipReason?: string;
    /** Set by `skipEvenInCi`. */
    readonly isOptional?: boolean;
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
    if (REPORT_FILE !== undefined || tierOf(moduleId) === "proof") return;
    const usual = FILE_MINUTES_MAX[hasTrait(moduleId, "cpu") ? "cpu" : "other"];
    const minutes = usual * Number(process.env["PATINA_PROOF"] ?? 1);
    this.#running.set(
      moduleId,
      setTimeout(() => endHungRun(moduleId, minutes), minutes * 60_000),
    );
  }

  onTestModuleEnd({ moduleId }: TestModule): void {
    clearTimeout(this.#running.get(moduleId));
    this.#running.delete(moduleId);
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly SerializedError[]): void {
    const tests = modules.flatMap((module) => [...module.children.allTests()]);
    const notRun = tests.filter((test) => ["skipped", "pending"].includes(test.result().state));
    const skipped = notRun.filter((test) => !mustRun(test));
    const report: TestReport = {
      passed: tests.filter((test) => test.result().state === "passed").length,
      failures: [
        ...modules.flatMap(failuresIn),
        // A killed test process says nothing about the code that it ran.
        ...unhandledErrors.map((error) => failure("an error outside every test", isOfPool(error) ? undefined : error)),
        ...notRun.filter(mustRun).map((test) => failure(`${nameOf(test)} was skipped: ${whySkipped(test)}`)),
      ],
      skips: skipped.map((test) => skipReasonOf(test) ?? null),
    };
    if (REPORT_FILE !== undefined) writeFileSync(REPORT_FILE, JSON.stringify(report));
    if (report.failures.length > 0) process.exitCode = 1;
    const reasons = new Map<string, number>();
    for (const reason of skipped.map(whySkipped)) reasons.set(reason, (reasons.get(reason) ?? 0) + 1);
    const lines = [
      ...[...reasons].sort(([, a], [, b]) => b - a).map(([reason, count]) => `skipped ${count}: ${reason}`),
      ...[...this.#unfinishedCommands].map((command) => `running at a timeout: ${command}`),
      ...report.failures.map(({ test }) => `FAILED: ${test}`),
      `${report.passed} passed, ${report.failures.length} failed, ${skipped.length} skipped`,
    ];
    process.stdout.write(`\n${lines.join("\n")}\n`);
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

function failuresIn(module: TestModule): Failure[] {
  const [file, tests] = [module.relativeModuleId, [...module.children.allTests()]];
  const failed = tests.filter((test) => test.result().state === "failed");
  if (failed.length > 0) return failed.map((test) => failure(nameOf(test), test.result().errors?.[0]));
  // A file that fails to load, or a failing hook, fails the run without failing a test.
  const [error] = [module, ...module.children.allSuites()].flatMap((suite) => suite.errors());
  const notLoaded = tests.length === 0 ? ["File did not load"] : [];
  if (module.state() === "failed") return [{ test: file, errors: [...notLoaded, ...failure(file, error).errors] }];
  if (module.state() === "pending" || module.state() === "queued") return [failure(`${file} has not finished`)];
  return tests.length === 0 ? [failure(`${file} has no test: give it one that is skipped with a reason`)] : [];
}

function failure(test: string, error?: SerializedError): Failure {
  const errors: string[] = [];
  for (let it = error; typeof it?.message === "string"; it = it.cause)
    errors.push(`${it.name ?? "Error"}: ${it.message.split("\n", 1)[0]}`);
  return { test, errors };
}

function isOfPool({ message }: SerializedError): boolean {
  return /^\[vitest-(pool|worker)/.test(message);
}

function nameOf(test: TestCase): string {
  return `${test.module.relativeModuleId} > ${test.fullName}`;
}

function skipReasonOf(test: TestCase): string | undefined {
  const result = test.result();
  return test.meta().skipReason ?? (result.state === "skipped" ? result.note : undefined);
}

/** A failed hook skips the tests after it, which is no further failure. */
function mustRun(test: TestCase): boolean {
  return FORBIDS_SKIPS && test.meta().isOptional !== true && test.module.ok();
}

/** A test that gives no reason is named by its file, so that no skip goes unseen. */
function whySkipped(test: TestCase): string {
  return skipReasonOf(test) ?? `in ${test.module.relativeModuleId}`;
}

function endHungRun(moduleId: string, minutes: number): never {
  process.stdout.write(`\nFAILED: ${moduleId} has run for ${minutes} minutes, so the run was ended\n`);
  killDescendants(); // A process in an endless loop would not notice that its parent has ended.
  process.exit(1);
}
