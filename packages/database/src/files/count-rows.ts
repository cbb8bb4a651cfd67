/** Counts the rows and deletions that a restore would revert, for its plan. */
import { heldVersions, type Holdings, MalformedError, NO_HOLDING, type Ranges } from "@patina/base";
import { Database } from "@patina/sqlite";
import { Origins } from "../log/origins.ts";
import { Quarantine } from "../log/quarantine.ts";
import { RESERVED_PREFIX } from "../sql/reserved.ts";
import { quoteName } from "../sql/tokens.ts";
import { extractorOf } from "./read-only-extractor.ts";
import { readableChanges } from "./readable-changes.ts";
import { linesOf } from "./salvaged-row.ts";

/**
 * Returns a count for each of the user's tables that has writes beyond the versions in `since`. It blocks, so run it in
 * a worker thread.
 */
export function countRowsSinceCheckpoint(path: string, since: Holdings): Record<string, number> {
  const db = new Database(path, { readonly: true, fileMustExist: true });
  try {
    db.exec("BEGIN");
    const origins = new Origins(db);
    const quarantine = new Quarantine(db, origins);
    const { extractor, tables } = extractorOf(db, origins);
    const counts = new Map<string, number>();
    const add = (table: string, rows: number): void => {
      if (rows > 0) counts.set(table, (counts.get(table) ?? 0) + rows);
    };
    const appliedByIndex = new Map<number, Ranges>();
    for (const [origin, holding] of origins.holdings()) {
      const beyond = heldVersions(holding).subtract(heldVersions(since.get(origin) ?? NO_HOLDING));
      const quarantined = beyond.intersect(quarantine.versions(origin));
      const [index, applied] = [origins.knownIndex(origin), beyond.subtract(quarantined)];
      if (index !== undefined && !applied.isEmpty) appliedByIndex.set(index, applied);
      for (const range of quarantined.spans)
        for (const changes of readableChanges(extractor, origin, range, skipMalformed))
          for (const { table } of changes.flatMap((it) => linesOf(it, tables, () => true, skipMalformed)))
            add(table, 1);
    }
    // A scan is many times faster than rebuilding the transactions from the log.
    for (const { name, rowsTable } of appliedByIndex.size === 0 ? [] : tables.values()) {
      if (name.startsWith(RESERVED_PREFIX)) continue;
      const writes = `SELECT _patina_origin AS origin, _patina_version AS version FROM ${quoteName(rowsTable)}
        UNION ALL SELECT origin, version FROM _patina_tombstones WHERE tbl = ?`;
      add(name, countWrites(db, writes, name, appliedByIndex));
    }
    return Object.fromEntries(counts);
  } finally {
    db.close();
  }
}

/** `writes` is a query with the table's name as its parameter. `wanted` has the versions by their origin's index. */
function countWrites(db: Database, writes: string, table: string, wanted: ReadonlyMap<number, Ranges>): number {
  const lowest = [...wanted].map(([index, { spans }]) => `WHEN ${index} THEN ${spans[0]?.[0] ?? 0}`);
  const sql = `SELECT origin, version, count(*) FROM (${writes})
    WHERE version >= CASE origin ${lowest.join(" ")} END GROUP BY origin, version`;
  let count = 0;
  for (const [origin, version, rows] of db.prepare(sql).raw().iterate(table) as Iterable<[number, number, number]>)
    if (wanted.get(origin)?.has(version) === true) count += rows;
  return count;
}

/** Even an intact database can hold malformed data, in the changes that it has quarantined. */
function skipMalformed(error: unknown): void {
  if (!(error instanceof MalformedError)) throw error;
}
