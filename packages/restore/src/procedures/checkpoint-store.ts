/**
 * Helpers that let a command restore a checkpoint for inspection, for example in a dry run or an export, without
 * leaving anything behind. One makes the object store read-only, and the other chooses the temporary directories on the
 * workstation.
 */
import { existsSync, readdirSync, readlinkSync, rmSync, statSync } from "node:fs";
import { hostname, tmpdir } from "node:os";
import { join } from "node:path";
import { COMMAND_DIR_PREFIX, foreignStoreError, guardWrites, type ObjectStore } from "@patina/checkpoint";
import { newDbId } from "@patina/system";

/** Part of the name of each temporary directory of this process. */
const OWN_MARK = newDbId();
const REMOVAL_RETRIES_MAX = 2;

/**
 * Wraps a store so that every write fails, because it may belong to another fleet. That includes the pin that normally
 * protects a checkpoint from pruning during a restore.
 */
export function readOnly(objects: ObjectStore, cluster: string): ObjectStore {
  return guardWrites(objects, async () => Promise.reject(foreignStoreError(objects, cluster)));
}

/**
 * Returns the path prefix for this process's temporary restore directories; set `TMPDIR` to use another disk. It also
 * deletes the directories of killed commands, which may contain whole databases.
 */
export function prepareTempDirPrefix(): string {
  // Without Linux's /proc, there is no safe way to tell which directories are abandoned, so none is deleted.
  if (!existsSync("/proc/self/ns/pid")) return join(tmpdir(), `${COMMAND_DIR_PREFIX}${OWN_MARK}-`);
  // The name includes the host and the PID namespace, because a process id means nothing to another host or container
  // that shares the directory.
  const namePrefix = `${COMMAND_DIR_PREFIX}${hostname()}-${readlinkSync("/proc/self/ns/pid").replaceAll(/\D/g, "")}-`;
  for (const name of readdirSync(tmpdir()).filter((each) => each.startsWith(namePrefix))) {
    const path = join(tmpdir(), name);
    const belongsToThisUser = statSync(path, { throwIfNoEntry: false })?.uid === process.getuid?.();
    // The prefix is followed by the id of the process that created the directory.
    if (belongsToThisUser && !existsSync(`/proc/${Number.parseInt(name.slice(namePrefix.length))}`))
      rmSync(path, { recursive: true, force: true });
  }
  return join(tmpdir(), `${namePrefix}${readlinkSync("/proc/self")}-${OWN_MARK}-`);
}

/** Deletes this process's temporary restore directories, for a command that is about to exit in the middle of its work. */
export function removeOwnTempDirs(): void {
  // A download may still be creating a file, in which case the first attempt fails.
  for (const name of readdirSync(tmpdir()).filter((each) => each.includes(OWN_MARK)))
    rmSync(join(tmpdir(), name), { recursive: true, force: true, maxRetries: REMOVAL_RETRIES_MAX });
}
