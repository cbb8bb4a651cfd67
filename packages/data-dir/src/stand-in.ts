/**
 * A copy of the database for an agent that starts on a full or read-only disk. SQLite cannot even read a database with a write-ahead
 * log unless it can write a file beside it. The copy only serves answers: it takes no writes, and nothing of it returns to the disk.
 */
import { createHash } from "node:crypto";
import { existsSync, statfsSync, statSync } from "node:fs";
import { chmod, copyFile, mkdir, rm } from "node:fs/promises";
import { freemem, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { DataDir } from "./data-dir.js";
import { whyUnwritable } from "./disk-probe.js";

const FILES = ["state.db", "state.db-wal"];
/** The copy takes at most this share of a place's free room, and of the free memory, since such places are often in memory. */
const ROOM_SHARE_MAX = 0.5;

export class StandIn {
  readonly databasePath: string;
  /** The disk's error at the start. */
  readonly reason: string;
  readonly #dir: string;

  private constructor(dir: string, reason: string) {
    this.#dir = dir;
    this.databasePath = join(dir, "state.db");
    this.reason = reason;
  }

  /**
   * Undefined if the directory takes writes, or has no data. Removes the copy of an earlier process. Throws `data-dir-in-use`, and
   * `store-failed` if no place takes the copy.
   */
  static async ifNecessary(nodeDir: string, places = ["/dev/shm", tmpdir()]): Promise<StandIn | undefined> {
    const node = DataDir.nodeIdIn(nodeDir);
    if (node === undefined || !existsSync(join(nodeDir, "state.db"))) return undefined;
    DataDir.assertUnused(nodeDir);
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
        return new StandIn(dir, reason);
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

/** A copy that stays costs only room, and the next start tries again. */
async function remove(dir: string): Promise<void> {
  await rm(dir, { recursive: true, force: true }).catch(() => undefined);
}
