/**
 * Predicts whether replacing an agent's data directory, or opening its store again, is certain to fail for a reason on
 * this host. An unreadable checkpoint key and wrong store credentials are not reported, because an agent survives them.
 */
import { mkdtemp, readFile, realpath, rmdir } from "node:fs/promises";
import { basename, dirname, join, resolve } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { openObjectStore } from "@patina/checkpoint";
import type { RecoveryConfig } from "../config.ts";
import { storeLocationOf } from "../store/store-setting.ts";

/** Throws the cause. It takes a few milliseconds, and sends no request. */
export async function assertDataDirReplaceable(config: RecoveryConfig): Promise<void> {
  const { checkpoint } = config;
  if (checkpoint === undefined) return; // Such an agent keeps its data directory.
  const { store, credentials } = await storeLocationOf({ ...config, checkpoint });
  openObjectStore(store, { credentials }); // This only validates the URL.
  const nodeDir = resolve(config.node_dir);
  await assertCanBuildBeside(nodeDir);
  if (await isMountPoint(nodeDir)) {
    throw new AppError("store-failed", `${nodeDir} is a mount point, so a restore cannot replace it`, {
      hint: "Use a directory inside the mounted volume as the data directory.",
    });
  }
}

/** Creates and removes an empty directory, because permissions do not reveal a failing disk or a lack of inodes. */
async function assertCanBuildBeside(nodeDir: string): Promise<void> {
  try {
    await rmdir(await mkdtemp(`${nodeDir}.probe-`));
  } catch (cause) {
    if ((cause as NodeJS.ErrnoException).code === "ENOENT") return; // A start creates the missing parents.
    const reason = messageOf(cause).replace(/, \w+ '.*'$/, ""); // Strip the system call and the probe's path.
    throw new AppError("store-failed", `cannot write to ${dirname(nodeDir)} (${reason})`, {
      cause,
      hint: "Free space on that disk, or make it writable: a restore builds the new data directory there.",
    });
  }
}

/** Comparing device numbers would miss a bind mount, and would mistake a Btrfs subvolume for a mount point. */
async function isMountPoint(path: string): Promise<boolean> {
  try {
    // A symbolic link can be renamed even if it leads to a mount point, so only the parent is resolved.
    const wanted = join(await realpath(dirname(path)), basename(path));
    const mounts = await readFile("/proc/self/mountinfo", "utf8");
    return mounts.split("\n").some((line) => line.split(" ")[4] === wanted);
  } catch {
    return false;
  }
}
