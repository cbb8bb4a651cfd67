/** Gives a new data directory the files that belong to the node, rather than to its generation. */
import { existsSync } from "node:fs";
import { copyFile, link, rm } from "node:fs/promises";
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { queryImage } from "@patina/database";
import type { Say } from "./start-options.ts";

/**
 * `silent.json` is left behind, because an agent that switches late may have listed the running peers that switched
 * before it. So is a router's `map-quarantine.json`, whose last valid rows are among those that a restore reverts.
 */
const SMALL_FILES = ["node.json", "peers.json", "routers.json", "switches.json"];

/** Both directories have all files afterwards, so either may end up as the live one. Safe to repeat. */
export async function keepOwnFiles(from: string, to: string, say: Say, { startsEmpty = false } = {}): Promise<void> {
  for (const name of SMALL_FILES) if (existsSync(join(from, name))) await copyFile(join(from, name), join(to, name));
  // `followed.db` caches other regions' machines, and so stays valid when this region is restored. The history of a node
  // that starts empty would record the loss and the return of every machine.
  for (const name of startsEmpty ? ["followed.db"] : ["followed.db", "history.db"]) {
    try {
      await shareDatabase(join(from, name), join(to, name), say);
    } catch (thrown) {
      // Both files are created again if they are missing.
      say("cannot keep a file of the old data directory", { file: name, reason: messageOf(thrown) });
    }
  }
}

/** Uses hard links, because a copy would take longer as the file grows. */
async function shareDatabase(from: string, to: string, say: Say): Promise<void> {
  for (const suffix of ["-shm", "-wal", ""]) await rm(to + suffix, { force: true });
  if (!existsSync(from)) return;
  if (existsSync(`${from}-wal`)) absorbLog(from);
  for (const suffix of ["", "-wal"].filter((it) => existsSync(from + it))) {
    await link(from + suffix, to + suffix).catch(async (thrown: unknown) => {
      say("cannot link a file, so it is copied", { file: from + suffix, reason: messageOf(thrown) });
      await copyFile(from + suffix, to + suffix);
    });
  }
}

/**
 * A killed agent leaves a write-ahead log. In the old directory, that log would become outdated, and damage the shared
 * file if anybody opened it there. Closing the last connection moves the log into the file.
 */
function absorbLog(path: string): void {
  try {
    queryImage(path, "PRAGMA schema_version");
  } catch {
    // The file's user notices the damage too, and reports it.
  }
}
