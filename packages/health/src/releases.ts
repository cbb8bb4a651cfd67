/**
 * Defines which releases of Patina may run in the same fleet as this one. `patina status` and the dashboard show the
 * warning `old-release` for any older agent.
 */
import type { Reported } from "./facts.ts";

export interface Readiness {
  readonly version?: string | undefined;
  readonly reasons?: readonly string[] | undefined;
  readonly findings?: readonly Reported[] | undefined;
}

/** The previous release. A running fleet must be upgraded one release at a time. */
export const OLDEST_SUPPORTED = "0.7.0";

export function isSupported(version: string): boolean {
  return isAtLeast(version, OLDEST_SUPPORTED);
}

/** Judges a `/readyz` response. A supported agent gives its version to every caller that it gives `reasons`. */
export function runsOldRelease({ version, reasons }: Readiness): boolean {
  return version === undefined ? reasons !== undefined : !isSupported(version);
}

/** This avoids `localeCompare`, whose first call takes about 30 ms. */
export function isAtLeast(version: string, release: string): boolean {
  const numbers = version.split(/[.+-]/);
  const differences = release.split(".").map((oldest, at) => Number(numbers[at] ?? 0) - Number(oldest));
  const first = differences.find((difference) => difference !== 0) ?? 0;
  // A version that is not a number is not known to be old.
  return first >= 0 || Number.isNaN(first);
}

/**
 * Builds the warning. `version` is undefined if the agent is known to be too old, but its exact version is not known.
 */
export function oldRelease(version?: string): Reported {
  const runs = version === undefined ? "an older release" : `version ${version}`;
  const text = `it runs ${runs}, but this release only supports agents of ${OLDEST_SUPPORTED} and later`;
  return { name: "old-release", severity: "warning", text };
}
