/** Copies this checkout with its build, for trials that change source files. Installed packages are linked, not copied. */
import { cpSync, existsSync, mkdtempSync, readdirSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { root } from "./step.mjs";

/** The links in `node_modules/@patina` are relative, so their copies lead to the copied packages. */
const COPIED = [
  "package.json",
  "package-lock.json",
  "tsconfig.json",
  "packages",
  "regional",
  "global",
  "ops",
  "infra",
  "native",
  "node_modules/@patina",
];

/** Returns the new directory, which the caller deletes. */
export function copyCheckout() {
  const home = mkdtempSync(join(tmpdir(), "patina-copy-"));
  const options = { recursive: true, verbatimSymlinks: true, preserveTimestamps: true };
  for (const path of COPIED) if (existsSync(join(root, path))) cpSync(join(root, path), join(home, path), options);
  for (const name of readdirSync(join(root, "node_modules"))) {
    if (name === "@patina" || (name.startsWith(".") && name !== ".package-lock.json")) continue;
    symlinkSync(join(root, "node_modules", name), join(home, "node_modules", name));
  }
  return home;
}
