/**
 * Lets an agent start on a full or read-only disk, by copying its database to `/dev/shm` or the temporary directory.
 * The copy is needed because SQLite cannot even read a database in write-ahead mode unless it can write a file beside
 * it. The agent only serves reads from the copy, and nothing is ever copied back.
 */
import { createHash } from "node:crypto";
import { existsSync, statfsSync, statSync } from "node:fs";
import { chmod, copyFile, mkdir, rm } from "node:fs/promises";
import { freemem, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { DataDir } from "./data-dir.ts";
import { whyUnwritable } from "./disk-probe.ts";

const FILES = ["state.db", "state.db-wal"];
/** The copy may use this share of the target's free space, and of the free memory, since the target is often in RAM. */
const ROOM_SHARE_MAX = 0.5;

export class FallbackCopy {
  readonly databasePath: string;
  /** The error that the data directory's disk reported at startup. */
  readonly reason: string;
  readonly #dir: string;

  private constructor(dir: string, reason: string) {
    this.#dir = dir;
    this.databasePath = join(dir, "state.db");
    this.reason = reason;
  }

  /**
   * Makes a copy in the first of `places` that has room, after removing any copy that an earlier process left. Returns
   * undefined if the data directory is writable or has no database. Throws `data-dir-in-use`, or `store-failed` if no
   * copy could be made.
   */
  static async ifNecessary(nodeDir: string, places = ["/dev/shm", tmpdir()]): Promise<FallbackCopy | undefined> {
    const node = DataDir.nodeIdIn(nodeDir);
    if (node === undefined || !existsSync(join(nodeDir, "state.db"))) return undefined;
    DataDir.assertUnused(nodeDir);
    // The name is the same at every start of this agent, so that a leftover copy can be found.
    const name = createHash("sha256")
      .update(`${node} ${resolve(nodeDir)}`)
      .digest("hex")
      .slice(0, 16);
    const dirs = places.map((place) => join(place, `patina-copy-${name}`));
    await Promise.all(dirs.map(remove));
    const reason = await whyUnwritable(nodeDir);
    if (reason === undefined) return undefined;
    const failures: string[] = [];
    for (const dir of dirs) {
      try {
        await copyInto(dir, nodeDir);
        return new FallbackCopy(dir, reason);
      } catch (thrown) {
        failures.push(messageOf(thrown));
        await remove(dir);
      }
    }
    const message = `cannot write to ${nodeDir} (${reason}), nor copy its database to answer from: ${failures.join("; ")}`;
    throw new AppError("store-failed", message, { hint: "Free space on that disk, or make it writable." });
  }

  async remove(): Promise<void> {
    await remove(this.#dir);
  }
}

async function copyInto(dir: string, nodeDir: string): Promise<void> {
  await mkdir(dir, { mode: 0o700 }); // Fails if another user has made it.
  const files = FILES.filter((name) => existsSync(join(nodeDir, name)));
  const bytes = files.reduce((sum, name) => sum + statSync(join(nodeDir, name)).size, 0);
  const { bavail, bsize } = statfsSync(dir);
  if (bytes > ROOM_SHARE_MAX * Math.min(bavail * bsize, freemem()))
    throw new Error(`${dir} or the memory has too little room for ${bytes} bytes`);
  for (const name of files) {
    await copyFile(join(nodeDir, name), join(dir, name));
    await chmod(join(dir, name), 0o600); // The original may be read-only.
  }
}

/** Ignores errors, because a leftover copy only wastes space, and the next start tries to remove it again. */
async function remove(dir: string): Promise<void> {
  await rm(dir, { recursive: true, force: true }).catch(() => undefined);
}
