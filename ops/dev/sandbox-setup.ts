/** Some proofs in a sandbox run the last release, or hosts with Debian. Both need a registry, which no sandbox reaches. */
import {
  buildRelease,
  debianRoot,
  ENGINE_SYSTEMS,
  hasRelease,
  LAST_RELEASE,
  needsSystemdHosts,
  whyNoSandbox,
} from "@patina/testkit";
import type { TestProject } from "vitest/node";

export async function setup({ vitest }: TestProject): Promise<void> {
  if (whyNoSandbox() === undefined && hasRelease(LAST_RELEASE)) buildRelease(LAST_RELEASE);
  if (needsSystemdHosts().skip) return;
  await debianRoot({});
  // These systems are large, and Debian's next release may be uninstallable for a day. No other proof should depend on them.
  if (vitest.state.getPaths().some((path) => path.includes("/container-life.")))
    for (const software of ENGINE_SYSTEMS) await debianRoot(software);
}
