/**
 * Copies what must not go back in time from an agent's old data directory into the one that replaces it. This runs
 * after the old database has closed, while clients wait. It therefore uses no network, and must not grow with the
 * database. The old database may be damaged, so the steps that read it only log their failures.
 */
import { existsSync } from "node:fs";
import { copyFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { messageOf } from "@patina/base";
import { DATABASE_FILE, type GenerationRecord } from "@patina/checkpoint";
import { copyRevocations, generationIn, keepDroppedRows, revokedTokenIdsIn, revokeTokensIn } from "@patina/database";
import { newNodeId } from "@patina/system";
import { settleLeases } from "../salvage/leases.ts";
import type { Say } from "./start-options.ts";

/**
 * The node's own files, which are copied to the new directory. `followed.db` caches other regions' machines, and so
 * stays valid when this region is restored. `silent.json` is left behind, because an agent that switches late may have
 * listed the running peers that switched before it.
 */
const OWN_FILES = ["node.json", "peers.json", "routers.json", "followed.db", "followed.db-wal"];

export interface CarryOverOptions {
  /** The old data directory. */
  readonly nodeDir: string;
  /** The restore that began the new generation, if an operator made one. */
  readonly record: GenerationRecord | undefined;
  readonly nowMs: number;
  readonly say: Say;
}

/** `newDatabase` does not exist if the node starts empty. */
export async function carryOver(options: CarryOverOptions, newDatabase: string): Promise<void> {
  if (existsSync(newDatabase)) {
    carryOverRows(options, newDatabase);
    if (options.record !== undefined) await settleLeases(options, options.record, newDatabase);
  }
  await keepOwnFiles(options.nodeDir, dirname(newDatabase));
}

async function keepOwnFiles(from: string, to: string): Promise<void> {
  for (const name of OWN_FILES) if (existsSync(join(from, name))) await copyFile(join(from, name), join(to, name));
}

function carryOverRows({ nodeDir: oldDir, say, nowMs }: CarryOverOptions, newDatabasePath: string): void {
  const revocations = revocationsIn(oldDir, say);
  const writer = { node: newNodeId(), wallMs: Math.floor(nowMs) };
  revokeTokensIn(newDatabasePath, revocations, writer);
  try {
    const oldPath = join(oldDir, DATABASE_FILE);
    if (generationIn(oldPath) !== undefined)
      copyRevocations(newDatabasePath, oldPath, { ...writer, node: newNodeId() });
  } catch (thrown) {
    say("cannot copy the old database's revocations of hosts and certificates", { reason: messageOf(thrown) });
  }
  keepOwnRows(oldDir, newDatabasePath, say);
}

/**
 * A region can automatically remove an unreachable worker and delete its rows, although the worker is still running.
 * If the restored database at `restoredPath` records such a removal of this worker, this saves copies of the rows
 * from the old database, so that the agent can write them again.
 */
function keepOwnRows(nodeDir: string, restoredPath: string, say: Say): void {
  const database = join(nodeDir, DATABASE_FILE);
  try {
    if (existsSync(database)) keepDroppedRows(restoredPath, database);
  } catch (thrown) {
    say("cannot read this worker's rows in the old database", { reason: messageOf(thrown) });
  }
}

/**
 * Reads the revocations in the old database, because a restore must not make a revoked token valid again. The restore
 * command also collects revocations, but may have missed some if this node was down, or if they arrived later.
 */
function revocationsIn(nodeDir: string, say: Say): ReadonlySet<string> {
  const database = join(nodeDir, DATABASE_FILE);
  try {
    const hasOldData = generationIn(database) !== undefined;
    if (hasOldData) return revokedTokenIdsIn(database);
  } catch (thrown) {
    say("cannot read which tokens the old database has revoked", { reason: messageOf(thrown) });
  }
  return new Set();
}
