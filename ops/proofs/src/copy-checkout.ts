/** Copies a checkout with its build, for trials that change source files. Installed packages are linked, not copied. */
import { chmodSync, cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** The links in `node_modules/@patina` are relative, so their copies lead to the copied packages. */
const COPIED = [
  "package.json",
  "package-lock.json",
  "tsconfig.json",
  ".oxlint.config.ts",
  "README.md",
  "LICENSE",
  "packages",
  "regional",
  "global",
  "ops",
  "infra",
  "node_modules/@patina",
];
/** Tests of upgrades build the last release from git, and keep it in `release`. */
const LINKED = [".git", "release"];

/** Returns the new directory, which the caller deletes. */
export function copyCheckout(root: string, prefix = "patina-copy-"): string {
  const home = mkdtempSync(join(tmpdir(), prefix));
  chmodSync(home, 0o755); // On hosts with systemd, other users run the copy.
  const options = { recursive: true, verbatimSymlinks: true, preserveTimestamps: true };
  for (const path of COPIED) if (existsSync(join(root, path))) cpSync(join(root, path), join(home, path), options);
  const installed = readdirSync(join(root, "node_modules"))
    .filter((name) => name !== "@patina" && (!name.startsWith(".") || name === ".package-lock.json"))
    .map((name) => join("node_modules", name));
  mkdirSync(join(root, "release"), { recursive: true });
  for (const path of [...LINKED, ...installed]) symlinkSync(join(root, path), join(home, path));
  return home;
}
