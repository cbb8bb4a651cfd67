/**
 * Defines which releases of Patina may run in the same fleet as this one. `patina status` and the dashboard show the
 * warning `old-release` for any older agent.
 */
import type { Reported } from "./facts.js";

/** The previous release. A running fleet must be upgraded one release at a time. */
const OLDEST_SUPPORTED = "0.5.0";

export function isSupported(version: string): boolean {
  return version.localeCompare(OLDEST_SUPPORTED, "en", { numeric: true }) >= 0;
}

/**
 * Builds the warning. `version` is undefined if the agent is known to be too old, but its exact version is not known.
 */
export function oldRelease(version?: string): Reported {
  const runs = version === undefined ? "an older release" : `version ${version}`;
  const text = `it runs ${runs}, but this release only supports agents of ${OLDEST_SUPPORTED} and later`;
  return { name: "old-release", severity: "warning", text };
}
