/** Describes the state that a restore gives a cluster. The rows are counted in the restored database itself. */
import { PatinaClient } from "@patina/api/client";
import { OPENING } from "@patina/checkpoint";
import { API } from "@patina/contract";
import { describeImage, parseSchema, quoteName } from "@patina/database";
import { tipOf } from "@patina/backup";
import type { AskedAgent } from "./agents.js";
import type { Opening } from "./opening.js";
import type { RestoreCluster, RestorePlan } from "./request.js";
import { schemaNotes } from "./schema-files.js";
import { countTokens } from "./tokens.js";

const COUNTED_WITHIN_MS = 120_000;
/** Agents on two sides of a cut have different rows. */
const COUNTING_MAX = 4;

export async function planOf(
  { cluster }: RestoreCluster,
  { database, branches, damaged, refused, parent, atMs, ownTables }: Opening,
  running: readonly AskedAgent[],
  generation: number,
): Promise<RestorePlan> {
  const { digest, tables, schema } = describeImage(database);
  const schemaFiles = await schemaNotes(database, schema.sql, running);
  const [checkpoint = null, ...merged] = branches.map((chain) => tipOf(chain).id);
  // The rows of an earlier restore's opening are as old as the checkpoint that it builds on.
  const taken = branches.map((chain) => chain.findLast((it) => it.generation !== OPENING) ?? tipOf(chain));
  const takenAtMs = checkpoint === null ? atMs : Math.max(...taken.map((it) => it.takenAtMs));
  const manifests = [...new Map(branches.flat().map((manifest) => [manifest.id, manifest])).values()];
  const chunks = manifests.flatMap(({ content }) => content.chunks);
  const rows = Object.fromEntries(Object.entries(tables).map(([table, { rows: count }]) => [table, count ?? 0]));
  return {
    cluster,
    generation,
    checkpoint,
    merged,
    damaged: [...damaged],
    ...(refused.length === 0 ? {} : { refused: [...refused] }),
    takenAt: checkpoint === null ? null : new Date(takenAtMs).toISOString(),
    lostSeconds: Math.max(0, Math.round((atMs - takenAtMs) / 1000)),
    checkpoints: manifests.length,
    bytes: chunks.reduce((sum, { bytes }) => sum + bytes, 0),
    storedBytes: chunks.reduce((sum, { stored }) => sum + stored, 0),
    digest,
    rows,
    tokens: countTokens(database),
    changed: parent === undefined ? {} : await changedRows(running, parent.id, rows),
    running: running.map(({ api }) => api),
    ...(schemaFiles.length === 0 ? {} : { schemaFiles }),
    ...(ownTables === undefined ? {} : { ownTables }),
  };
}

/**
 * A lower bound for each table. The rows beyond the checkpoint leave out forgotten deletions, and rows that only the checkpoint
 * has, so the tables' sizes are compared, too. This also shows that agents can read the checkpoint, before they give up their data.
 */
async function changedRows(
  running: readonly AskedAgent[],
  checkpoint: string,
  restored: Record<string, number>,
): Promise<Record<string, number>> {
  const changed: Record<string, number> = {};
  const raise = (table: string, rows: number): void => {
    if (rows > (changed[table] ?? 0)) changed[table] = rows;
  };
  const count = async ({ api }: AskedAgent): Promise<void> => {
    const client = new PatinaClient(api, { timeoutMs: COUNTED_WITHIN_MS });
    const { rows } = await client.call(API.countBeyondCheckpoint, { path: { id: checkpoint } });
    for (const [table, beyond] of Object.entries(rows)) raise(table, beyond);
    for (const { name } of parseSchema((await client.call(API.getSchema)).sql).tables) {
      // Busy readers must not keep a region from being restored.
      const now = await client.query(`SELECT count(*) FROM ${quoteName(name)}`).catch(() => undefined);
      if (now !== undefined) raise(name, Math.abs(Number(now.rows[0]?.[0]) - (restored[name] ?? 0)));
    }
  };
  const [first, ...others] = running.slice(0, COUNTING_MAX).map(count);
  await Promise.all([first, Promise.allSettled(others)]);
  return changed;
}
