/**
 * Deletes a large file, such as a temporary copy of the database, by truncating it in steps. When a file system frees a
 * gigabyte at once, every flush on it waits 80 to 300 ms, which would stall the agent's writes.
 */
import { existsSync } from "node:fs";
import { rm, stat, truncate } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";

export const STEP_BYTES = 16 << 20;
const PAUSE_MS = 20;

/** Does nothing if the file is missing. */
export async function removeGently(path: string): Promise<void> {
  if (!existsSync(path)) return;
  for (let left = (await stat(path)).size - STEP_BYTES; left > 0; left -= STEP_BYTES) {
    await truncate(path, left);
    await delay(PAUSE_MS);
  }
  await rm(path, { force: true });
}
