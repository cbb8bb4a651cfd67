/**
 * Tests whether an agent's data directory can be written, so that the agent notices a full or read-only disk and its
 * recovery. `whyUnwritable` gives a reliable answer by writing and syncing a probe file. `looksWritable` is a cheaper
 * first check of the free space and the permissions.
 */
import { access, constants, open, rm, statfs } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { newBytes } from "@patina/system";

/** A disk with less free space counts as full, because it would fill up after a few commits. */
const ROOM_BYTES_MIN = 1 << 20;
const PROBE_FILE = "probe";

/** Returns the operating system's error message, or undefined if the probe file was written and synced. */
export async function whyUnwritable(dir: string): Promise<string | undefined> {
  const path = join(dir, PROBE_FILE);
  try {
    await access(join(dir, "state.db"), constants.W_OK);
    try {
      await writeSynced(path);
    } finally {
      await rm(path, { force: true });
    }
    return undefined;
  } catch (thrown) {
    return messageOf(thrown).replace(/, \w+( '.*')?$/, ""); // Strip the system call and the file's path.
  }
}

async function writeSynced(path: string): Promise<void> {
  const file = await open(path, "w");
  try {
    // The bytes are random, because zeros would need no space on a compressing file system.
    await file.writeFile(newBytes(ROOM_BYTES_MIN));
    await file.datasync();
  } finally {
    await file.close();
  }
}

/**
 * Checks the directory without writing to it. False is not conclusive, because root can use reserved space, and some
 * file systems report no sizes.
 */
export async function looksWritable(dir: string): Promise<boolean> {
  try {
    const [{ bavail, bsize }] = await Promise.all([statfs(dir), access(dir, constants.W_OK)]);
    return bavail * bsize >= ROOM_BYTES_MIN;
  } catch {
    return false; // The caller then runs `whyUnwritable`, which reports the error.
  }
}
