/** Finds out whether a data directory takes writes, by writing to it. */
import { access, constants, open, rm, statfs } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { newBytes } from "@patina/system";

/** A disk with less room counts as full: it would take only a few commits. */
const ROOM_BYTES_MIN = 1 << 20;
const PROBE_FILE = "probe";

/** The system's error, or undefined if a file was written and synced. */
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
    return messageOf(thrown).replace(/, \w+( '.*')?$/, ""); // Without the call and the probe's name.
  }
}

async function writeSynced(path: string): Promise<void> {
  const file = await open(path, "w");
  try {
    await file.writeFile(newBytes(ROOM_BYTES_MIN)); // A file system that compresses would need no room for zeros.
    await file.datasync();
  } finally {
    await file.close();
  }
}

/** Costs no write. A file system that fails this may still take writes: root has a reserve, and some report no sizes. */
export async function looksWritable(dir: string): Promise<boolean> {
  try {
    const [{ bavail, bsize }] = await Promise.all([statfs(dir), access(dir, constants.W_OK)]);
    return bavail * bsize >= ROOM_BYTES_MIN;
  } catch {
    return false; // The probe that follows names the error.
  }
}
