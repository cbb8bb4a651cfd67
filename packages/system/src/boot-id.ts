/**
 * Reads the kernel's boot id, which changes whenever the host reboots. Comparing it with a saved id tells a reboot from
 * a mere restart of the agent.
 */
import { existsSync, readFileSync } from "node:fs";

const BOOT_ID = "/proc/sys/kernel/random/boot_id";

/** Returns undefined except on Linux. The trailing newline is kept, because the ids already saved on disk have it. */
export function bootId(): string | undefined {
  return existsSync(BOOT_ID) ? readFileSync(BOOT_ID, "utf8") : undefined;
}
