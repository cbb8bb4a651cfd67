/**
 * Checks the free disk space before a checkpoint is taken or restored. Both make a copy of the data on the local disk,
 * and a copy that filled the disk would stop the agent.
 */
import type { StatsFs } from "node:fs";
import { statfs } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { AppError } from "@patina/base";
import { exists } from "./durable-file.ts";

/** The space that is left free for the database and its log, which keep growing during the copy. */
const RESERVE_BYTES = 64 << 20;

/** A command restores into a directory in `TMPDIR` whose name starts with this. Agents use their data disk instead. */
export const COMMAND_DIR_PREFIX = "patina-restore-";

/**
 * Throws `disk-full` unless the file system of `directory`, which need not exist yet, has room for `bytes` and a
 * reserve. Returns the most that a copy could use without touching the reserve.
 */
export async function assertDiskSpace(directory: string, bytes: number): Promise<number> {
  if (!(await exists(directory))) return assertDiskSpace(dirname(directory), bytes);
  const free = freeBytes(await statfs(directory));
  if (free >= bytes + RESERVE_BYTES) return free - RESERVE_BYTES;
  const [neededMib, freeMib] = [bytes + RESERVE_BYTES, free].map((it) => Math.ceil(it / 2 ** 20));
  throw new AppError(
    "disk-full",
    `a copy needs ${neededMib} MiB on the disk of ${directory}, and ${freeMib} MiB are free`,
    {
      hint: directory.startsWith(join(tmpdir(), COMMAND_DIR_PREFIX))
        ? "Free space there, or set TMPDIR to a directory on a larger disk."
        : "Free space there, or take and verify checkpoints on a member with more space.",
    },
  );
}

/** The file system type of FUSE, which virtiofs and Docker Desktop's shared folders report. */
const FUSE = 0x65735546;
const FUSE_BLOCK_BYTES = 4096;

/**
 * Returns the free space of a file system. Free blocks are counted in units of `frsize`, which Node.js 26.0
 * does not report. `bsize` has the same value on local disks, ZFS and NFS. On virtiofs, however, it is the transfer size,
 * which is 256 times larger.
 */
export function freeBytes(facts: Pick<StatsFs, "type" | "bavail" | "bsize"> & { readonly frsize?: number }): number {
  const { type, bavail, bsize, frsize } = facts;
  const isTransferSize = type === FUSE && bsize > 64 << 10;
  return bavail * (frsize ?? (isTransferSize ? FUSE_BLOCK_BYTES : bsize));
}
