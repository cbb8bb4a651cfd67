/** Tells the starts of the operating system apart. */
import { existsSync, readFileSync } from "node:fs";

const BOOT_ID = "/proc/sys/kernel/random/boot_id";

/** Undefined except on Linux. It keeps the kernel's line end, as stored journals of live queries have it. */
export function bootId(): string | undefined {
  return existsSync(BOOT_ID) ? readFileSync(BOOT_ID, "utf8") : undefined;
}
