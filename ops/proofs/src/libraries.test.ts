/** The hash in a result changes with the libraries, and with nothing else in the lock file. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { librariesHash } from "./libraries.ts";

const LOCK_FILE = readFileSync(new URL("../../../package-lock.json", import.meta.url), "utf8");

interface Lock {
  version: string;
  packages: Record<string, { version?: string; integrity?: string }>;
}

function hashAfter(change: (lock: Lock) => unknown): string {
  const dir = mkdtempSync(join(tmpdir(), "patina-lock-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const lock = JSON.parse(LOCK_FILE) as Lock;
  change(lock);
  writeFileSync(join(dir, "package-lock.json"), JSON.stringify(lock));
  return librariesHash(dir);
}

test("Patina's own version and packages do not count", () => {
  const release = (lock: Lock): void => {
    lock.version = "99.0.0";
    for (const [path, it] of Object.entries(lock.packages)) if (it.integrity === undefined) it.version = `99.${path}`;
    Object.assign(lock.packages, { "packages/new": {}, "node_modules/@patina/new": { link: true } });
  };
  expect(hashAfter(release)).toBe(hashAfter(() => undefined));
});

test.each([
  ["another version", "node_modules/better-sqlite3", { version: "99.0.0" }],
  ["other content", "node_modules/better-sqlite3", { integrity: "sha512-other" }],
  ["a library that only one package uses", "ops/dev/node_modules/new", { version: "1.0.0" }],
])("%s counts", (_, path, changed) => {
  const hash = hashAfter(({ packages }) => (packages[path] = { ...packages[path], ...changed }));
  expect(hash).not.toBe(hashAfter(() => undefined));
});
