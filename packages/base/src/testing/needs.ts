/**
 * Skips tests that need a program which this host lacks. `npm test` must pass on a host with only Node and
 * Debian's base system. Its summary lists the missing programs.
 */
import { accessSync, constants, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";

/** Options for vitest's `test` and `describe`. ops/dev/summary-reporter.ts prints the reasons at the end of a run. */
export interface SkipOptions {
  readonly skip: boolean;
  readonly meta: { readonly skipReason?: string; readonly isOptional?: boolean };
  readonly tags: string[];
}

/**
 * The programs that tests may use on other systems than Linux. A name there says little about a program's abilities: a
 * Mac's `openssl` is LibreSSL, its `dig` is very old, and its `script` takes other options. Add a program only if it
 * is the same everywhere, or if its tests pass with BSD's variant.
 */
const PORTABLE: ReadonlySet<string> = new Set(["curl", "git", "gzip", "jq", "npm", "psql", "tar", "zsh"]);

/**
 * Runs the test only if all of these programs are installed: `test("answers dig", needs("dig"), () => …)`. The tag
 * selects such tests: `npm test -- --tags-filter needs-program`.
 */
export function needs(...programs: readonly string[]): SkipOptions {
  const missing = missingPrograms(programs);
  const differing = process.platform === "linux" ? [] : programs.filter((program) => !PORTABLE.has(program));
  const otherVariant = differing.length === 0 ? undefined : `needs Linux, for its ${differing.join(", ")}`;
  const reason = otherVariant ?? (missing.length === 0 ? undefined : `not installed: ${missing.join(", ")}`);
  return { ...skipBecause(reason), tags: ["needs-program"] };
}

/** `what` names the part of Linux that the test uses, such as "/proc". */
export function needsLinux(what: string): SkipOptions {
  return skipBecause(process.platform === "linux" ? undefined : `needs Linux, for ${what}`);
}

/**
 * For a test that starts processes as other users, or gives files to them. Root of a user namespace may have no other
 * ids.
 */
export function needsOtherUsers(): SkipOptions {
  const isRoot = process.platform === "linux" && process.geteuid?.() === 0;
  const hasAllIds = isRoot && /^\s*0\s+0\s+4294967295\s*$/.test(readFileSync("/proc/self/uid_map", "utf8"));
  return skipBecause(hasAllIds ? undefined : "needs root on Linux, to act as other users");
}

/** Skips the test for the first of these conditions that is not met. */
export function needsAll(...conditions: readonly SkipOptions[]): SkipOptions {
  const reason = conditions.find(({ skip }) => skip)?.meta.skipReason;
  return { ...skipBecause(reason), tags: [...new Set(conditions.flatMap(({ tags }) => tags))] };
}

/** Skips the test if there is a reason. In CI, that is a failure. */
export function skipBecause(reason: string | undefined): SkipOptions {
  return { skip: reason !== undefined, meta: reason === undefined ? {} : { skipReason: reason }, tags: [] };
}

/** Like `skipBecause`, for a reason that installing something would not remove. */
export function skipEvenInCi(reason: string | undefined): SkipOptions {
  const options = skipBecause(reason);
  return { ...options, meta: { ...options.meta, isOptional: options.skip } };
}

export function missingPrograms(programs: readonly string[]): string[] {
  return programs.filter((program) => !isInstalled(program));
}

/** Searches the PATH like a shell. Running the program, or `which`, would need a process for each. */
export function isInstalled(program: string): boolean {
  return (process.env["PATH"] ?? "").split(delimiter).some((dir) => {
    try {
      accessSync(join(dir, program), constants.X_OK);
      return dir !== "";
    } catch {
      return false; // The program is not in this directory, or not executable.
    }
  });
}
