/**
 * Users who migrate from Corrosion, another system that replicates SQLite, import the database of one Corrosion agent.
 * If that agent is behind its cluster, it lacks rows, and `--prune` would wrongly delete those rows from Patina. This
 * file reads Corrosion's bookkeeping tables to check whether the agent has caught up.
 */
import type { Database } from "@patina/sqlite";

/** The queries that count unapplied transactions. `VERSION` is a placeholder for the name of the version column. */
const COUNTS = [
  {
    table: "__corro_bookkeeping_gaps",
    what: "missing",
    sql: 'SELECT total("end" - start + 1) FROM __corro_bookkeeping_gaps',
  },
  {
    table: "__corro_seq_bookkeeping",
    what: "partly received",
    sql: "SELECT count(*) FROM (SELECT DISTINCT site_id, VERSION FROM __corro_seq_bookkeeping)",
  },
];

/** Describes the transactions that the agent knows of but has not applied. Returns undefined if there are none. */
export function gapsIn(db: Database): string | undefined {
  const found = COUNTS.flatMap(({ table, what, sql }) => {
    const columns = db.prepare("SELECT name FROM pragma_table_info(?)").pluck().all(table);
    // Earlier releases of Corrosion lack a table, or call the column `version`.
    const version = columns.includes("db_version") ? "db_version" : "version";
    const count = columns.length === 0 ? 0 : Number(db.prepare(sql.replace("VERSION", version)).pluck().get());
    return count === 0 ? [] : [`${count} ${what}`];
  });
  return found.length === 0 ? undefined : `its agent has not caught up (versions: ${found.join(", ")})`;
}
