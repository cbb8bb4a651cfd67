/** Which code a result speaks for. A commit that only changes the record is no new code, so it counts as its parent. */
import { spawnSync } from "node:child_process";
import { statSync } from "node:fs";
import { join } from "node:path";
import { RESULTS_FILE } from "./results.ts";

const SOURCE = ["--", ".", `:!${RESULTS_FILE}*`];
const HASH_LENGTH = 12;
const DIRTY = "-dirty";

/** HEAD's short hash. With uncommitted changes or without git, it has a suffix and so equals no commit. */
export function currentCommit(root: string): string {
  const commit = sourceCommit(root, "HEAD") ?? "unknown";
  return git(root, "status", "--porcelain", ...SOURCE) === "" ? commit : asDirty(commit);
}

/** When a source file was last written. Unlike the commit, this also shows an edit that has been reverted. */
export function lastEditMs(root: string): number {
  const files = git(root, "ls-files", "-z", ...SOURCE)?.match(/[^\0]+/g) ?? [];
  return Math.max(0, ...files.map((file) => statSync(join(root, file), { throwIfNoEntry: false })?.mtimeMs ?? 0));
}

export function isDirty(commit: string): boolean {
  return commit.endsWith(DIRTY);
}

export function asDirty(commit: string): string {
  return isDirty(commit) ? commit : commit + DIRTY;
}

/** The named commit, and those that descend from it up to HEAD. */
export function commitsSince(root: string, name: string): Set<string> {
  const first = sourceCommit(root, name);
  if (first === undefined || git(root, "merge-base", "--is-ancestor", first, "HEAD") === undefined)
    throw new Error(`--since takes a commit in the history of HEAD, and "${name}" is none`);
  const later = git(root, "rev-list", "--ancestry-path", `${first}..HEAD`)?.match(/\w+/g) ?? [];
  return new Set([first, ...later.map((hash) => hash.slice(0, HASH_LENGTH))]);
}

function sourceCommit(root: string, name: string): string | undefined {
  const hash = git(root, "rev-parse", "--verify", "--end-of-options", `${name}^{commit}`);
  return hash === undefined ? undefined : git(root, "rev-list", "-1", hash, ...SOURCE)?.slice(0, HASH_LENGTH);
}

function git(root: string, ...args: string[]): string | undefined {
  const { status, stdout } = spawnSync("git", ["--no-optional-locks", ...args], { cwd: root, encoding: "utf8" });
  return status === 0 ? stdout.trim() : undefined;
}
