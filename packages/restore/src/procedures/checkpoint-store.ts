/** Lets a command try checkpoints out without a trace: in their store, and on its own disk. */
import { existsSync, readdirSync, readlinkSync, rmSync, statSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { foreignStore, guardWrites, type ObjectStore } from "@patina/checkpoint";

/** For a store that may be another fleet's. Not even a pin is written. */
export function readOnly(objects: ObjectStore, cluster: string): ObjectStore {
  return guardWrites(objects, async () => Promise.reject(foreignStore(objects, cluster)));
}

/**
 * Test restores of this process go to directories that begin with this path. `TMPDIR` selects another disk. Deletes what killed commands
 * have left there, which may be whole databases.
 */
export function testRestorePrefix(): string {
  if (!existsSync("/proc/self/ns/pid")) return join(tmpdir(), "patina-restore-");
  // A process id means nothing to another host or container that shares the directory.
  const start = `patina-restore-${hostname()}-${readlinkSync("/proc/self/ns/pid").replaceAll(/\D/g, "")}-`;
  for (const name of readdirSync(tmpdir()).filter((each) => each.startsWith(start))) {
    const path = join(tmpdir(), name);
    const isOwn = statSync(path, { throwIfNoEntry: false })?.uid === process.getuid?.();
    if (isOwn && !existsSync(`/proc/${Number.parseInt(name.slice(start.length))}`))
      rmSync(path, { recursive: true, force: true });
  }
  return join(tmpdir(), `${start}${readlinkSync("/proc/self")}-`);
}
