/** Installs the packages of the lock file, with or without the tools for tests and checks. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { root, step } from "./step.mjs";

const HINT = "The npm registry must be reachable; `npm config get registry` says which one is used.";
/** No package needs its install script, because SQLite is prebuilt. */
const NPM_CI = ["npm", "ci", "--ignore-scripts", "--no-dry-run", "--no-audit", "--no-fund", "--loglevel=error"];

export async function install({ withTools }) {
  await step("install", [...NPM_CI, withTools ? "--include=dev" : "--omit=dev"], HINT);
}

/** True if the installed packages match the lock file. Optional packages may be missing. */
export function isInstalled({ withTools }) {
  const wanted = packagesIn("package-lock.json");
  const present = packagesIn("node_modules/.package-lock.json");
  if (present === undefined || wanted === undefined) return false;
  return Object.entries(wanted).every(([path, { version, resolved, link, dev, optional, devOptional }]) => {
    if (path === "" || (dev === true && !withTools)) return true;
    const found = present[path];
    if (found === undefined) return optional === true || devOptional === true;
    return link === true ? found.resolved === resolved : found.version === version;
  });
}

function packagesIn(lockFile) {
  try {
    return JSON.parse(readFileSync(join(root, lockFile), "utf8")).packages;
  } catch {
    return undefined; // The file is missing or incomplete, so the install did not finish.
  }
}
