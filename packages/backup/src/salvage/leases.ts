/**
 * Deals with an agent's own leases when an operator's restore replaces its database. With `--keep-leased`, the leases
 * and their rows are carried over. Otherwise, the agent notes whose rows were reverted, and reports those leases.
 *
 * Everything is written to the new data directory before that directory takes the old one's place. An agent that is
 * killed meanwhile therefore repeats the work from its unchanged old database.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { GenerationRecord } from "@patina/checkpoint";
import {
  decodeKey,
  defaultDatabaseLimits,
  encodeKey,
  type LeaseComparison,
  type ReplicatedDatabase,
  type SalvagedRow,
} from "@patina/database";
import { writeDurably } from "@patina/system";
import { z } from "zod";
import { findPendingFiles, findUnsavedDirectories } from "./pending-files.ts";

const UNFIT_ROWS_FILE = "salvage.leased.ndjson";
const REVERTED_FILE = "reverted-leases.json";
/** How many of a lease's reverted rows the agent checks each second, to learn whether the holder has repaired them. */
const WATCHED_ROWS_MAX = 100;

/** `key` is the encoded primary key in base64. `isRestored` says that the restored database had the row. */
const watchedRowSchema = z.object({ table: z.string(), key: z.base64(), isRestored: z.boolean() });
const revertedSchema = z.object({
  floor: z.string().regex(/^\d+$/),
  leases: z.array(
    z.object({ worker: z.string(), source: z.string(), name: z.string(), rows: z.array(watchedRowSchema) }),
  ),
});

type Reverted = z.infer<typeof revertedSchema>;

/**
 * Returns the leases to carry over. If the restore reverts them instead, this notes their rows in the new data directory,
 * `newDir`.
 */
export function keptLeases(
  comparison: LeaseComparison,
  record: GenerationRecord,
  oldGeneration: number,
  newDir: string,
): LeaseComparison | undefined {
  if (comparison.leases.length === 0) return undefined;
  // An agent that has missed an earlier restore may still have the bad rows that the earlier restore removed.
  const isReverted = record.keepLeased !== true || oldGeneration < oldestKeptGeneration(record, comparison.node);
  if (!isReverted) return comparison;
  writeDurably(join(newDir, REVERTED_FILE), JSON.stringify(revertedOf(comparison, record)));
  return undefined;
}

export function saveUnfitRows(
  unfit: readonly SalvagedRow[],
  newDir: string,
  say: (message: string, details: Readonly<Record<string, string | number>>) => void,
): void {
  if (unfit.length === 0) return;
  const lines = unfit.map((row) => `${JSON.stringify(row)}\n`);
  writeDurably(join(newDir, UNFIT_ROWS_FILE), lines.join(""), 0o600);
  say("saved the leased rows that do not fit the restored database", { rows: unfit.length, file: UNFIT_ROWS_FILE });
}

/** The oldest generation from which this node carries over its leases, if the restore keeps leased rows. */
export function oldestKeptGeneration(
  { parent, keepLeasedFrom }: Pick<GenerationRecord, "parent" | "keepLeasedFrom">,
  node: string,
): number {
  return keepLeasedFrom?.[node] ?? parent;
}

function revertedOf({ leases }: LeaseComparison, { floor }: GenerationRecord): Reverted {
  return {
    floor,
    leases: leases.map(({ worker, source, name, rows }) => {
      // A restarted holder may choose new ids, so missing rows are watched only if no outdated row can show a repair.
      const outdated = rows.filter(({ restored }) => restored !== undefined);
      const watched = (outdated.length > 0 ? outdated : rows).slice(0, WATCHED_ROWS_MAX).map(({ table, key }) => {
        const encoded = Buffer.from(encodeKey(Object.values(key))).toString("base64");
        return { table, key: encoded, isRestored: outdated.length > 0 };
      });
      return { worker, source, name, rows: watched };
    }),
  };
}

/**
 * Returns a function that gives the text of the finding `reverted-leases`. A valid lease is reported until its holder
 * has written the reverted rows again, or an operator has replayed or dismissed the rollback's saved rows.
 */
export function watchRevertedLeases(nodeDir: string, database: ReplicatedDatabase): () => string | undefined {
  const reverted = readReverted(nodeDir);
  const { name: region, generation } = database.cluster;
  const isUnrepaired = ({ table, key, isRestored }: z.infer<typeof watchedRowSchema>): boolean => {
    const values = decodeKey(Buffer.from(key, "base64"), defaultDatabaseLimits.rowBytesMax);
    if (database.apps.keyColumns(table).length !== values.length) return true; // The schema lacks the table.
    const changedAt = database.apps.rowTimestamp(table, values);
    return changedAt === undefined ? !isRestored : changedAt <= BigInt(reverted.floor);
  };
  return () => {
    if (reverted.leases.length === 0) return undefined;
    const isUndecided =
      findUnsavedDirectories(nodeDir).some((it) => it.generation === generation) ||
      findPendingFiles(nodeDir).some((it) => (it.rollback ?? it.after_rollback) === generation);
    if (!isUndecided) return undefined;
    reverted.leases = reverted.leases.filter(({ rows }) => rows.some(isUnrepaired));
    const names = reverted.leases
      .filter(({ worker, source }) => database.registrars.of(worker).some((it) => it.source === source && !it.isLapsed))
      .map(({ name }) => name);
    if (names.length === 0) return undefined;
    return `a restore reverted rows that are leased to ${names.join(", ")}, and they have not been written since. Restart each lease's holder, or preview writing the rows back with \`patina salvage replay --region ${region} --rollback ${generation} --leased --dry-run\`. If the restored rows are correct, run \`patina salvage dismiss --region ${region} --rollback ${generation}\``;
  };
}

function readReverted(nodeDir: string): Reverted {
  try {
    return revertedSchema.parse(JSON.parse(readFileSync(join(nodeDir, REVERTED_FILE), "utf8")));
  } catch {
    // The file is usually absent. If it is damaged, `rolled-back-rows` still reports the saved rows.
    return { floor: "0", leases: [] };
  }
}
