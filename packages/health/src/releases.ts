/** Which releases may run in one fleet with this one. */
import type { Reported } from "./facts.js";

/** The release before this one. Upgrades under traffic go one release at a time. */
const OLDEST_SUPPORTED = "0.4.0";

export function isSupported(version: string): boolean {
  return version.localeCompare(OLDEST_SUPPORTED, "en", { numeric: true }) >= 0;
}

/** `version` is undefined if the agent is only known to be too old. */
export function oldRelease(version?: string): Reported {
  const runs = version === undefined ? "an older release" : `version ${version}`;
  const text = `it runs ${runs}, but this release only supports agents of ${OLDEST_SUPPORTED} and later`;
  return { name: "old-release", severity: "warning", text };
}
