/** Checks the free disk space before data is copied, because a full disk would stop the agent. */
import type { StatsFs } from "node:fs";
import { statfs } from "node:fs/promises";
import { dirname } from "node:path";
import { AppError } from "@patina/base";
import { exists } from "./durable-file.js";

/** Left free for the database and its log, which grow meanwhile. */
const RESERVE_BYTES = 64 << 20;

/**
 * Throws `disk-full` unless the file system of `directory`, which need not exist yet, has room for `bytes` and a reserve. Returns the
 * most that a copy could use without touching the reserve.
 */
export async function assertDiskSpace(directory: string, bytes: number): Promise<number> {
  if (!(await exists(directory))) return assertDiskSpace(dirname(directory), bytes);
  const free = freeBytes(await statfs(directory));
  if (free >= bytes + RESERVE_BYTES) return free - RESERVE_BYTES;
  const [needed, there] = [bytes + RESERVE_BYTES, free].map((it) => Math.ceil(it / 2 ** 20));
  throw new AppError("disk-full", `a copy needs ${needed} MiB on the disk of ${directory}, and ${there} MiB are free`, {
    hint: "Free space there, or take and verify checkpoints on a member with more space.",
  });
}

/** The file system type of FUSE, which virtiofs and Docker Desktop's shared folders report. */
const FUSE = 0x65735546;
const FUSE_BLOCK_BYTES = 4096;

/**
 * Blocks are counted in `frsize`, which older releases of Node do not report. `bsize` is the same on disks, ZFS and NFS, but on
 * virtiofs it is the size of a transfer, 256 times as much.
 */
export function freeBytes(facts: Pick<StatsFs, "type" | "bavail" | "bsize"> & { readonly frsize?: number }): number {
  const { type, bavail, bsize, frsize } = facts;
  return bavail * (frsize ?? (type === FUSE && bsize > 64 << 10 ? FUSE_BLOCK_BYTES : bsize));
}
