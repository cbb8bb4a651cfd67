/** Some proofs on the real network run the last release. Building it needs the npm registry, which no sandbox reaches. */
import { buildRelease, hasRelease, LAST_RELEASE, whyNoSandbox } from "@patina/testkit";

export function setup(): void {
  if (whyNoSandbox() === undefined && hasRelease(LAST_RELEASE)) buildRelease(LAST_RELEASE);
}
