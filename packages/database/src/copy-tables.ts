/**
 * Copies a cluster's schema and user tables into a new database. This is needed when the global index is rebuilt: the
 * regions publish their apps again, but no region could publish the users' own global tables.
 *
 * The new database receives the rows in changes (transactions), as if a peer had sent them. Rows and deletions keep
 * their timestamps (`hlc`), so copying from several agents gives the same result as replication between those agents.
 */
import { AppError, originId } from "@patina/base";
import { Database } from "@patina/sqlite";
import { PLACEHOLDER_DB_ID } from "./adopt-image.ts";
import { encodeBody, type RowChange } from "./rows/body-codec.ts";
import type { ReplicatedDatabase } from "./replicated-database.ts";
import { readRowsToCopy } from "./copy-rows.ts";
import type { Select } from "./copy-source.ts";
import { openImage } from "./image-access.ts";

/** A change is full at this size. Its last row may go over, and the change still fits in a transaction. */
const CHANGE_BYTES = 1 << 20;
const ERASED_AT_ONCE = 5000;

export interface TableCopy {
  /** Runs a query on the source. */
  readonly select: Select;
  /** Tables whose rows are left out. */
  readonly except: readonly string[];
  /** The node id under which the rows are written. It must be new for each copy, and belong to no agent. */
  readonly node: string;
}

/**
 * Copies the source into the database file at `path`. Throws what `select` throws, and `schema-invalid` for rows that
 * the latest schema does not allow.
 */
export async function copyTables(path: string, copy: TableCopy): Promise<void> {
  const database = openImage(path);
  const scratch = new Database(":memory:");
  try {
    // Every change needs the id of its writer (`origin`), and a sequence number (`version`).
    const origin = originId(copy.node, PLACEHOLDER_DB_ID);
    let version = 0;
    for await (const page of readRowsToCopy(copy.select, copy.except, scratch))
      for (const rows of splitIntoChanges(page)) applyRows(database, { origin, version: ++version }, rows);
    // Finish erasing the data of tables and columns that the copied schema history has dropped.
    while (database.schemas.isErasing) database.maintain(ERASED_AT_ONCE);
    database.makeDurable();
  } finally {
    scratch.close();
    database.close();
  }
}

function splitIntoChanges(page: readonly RowChange[]): RowChange[][] {
  const changes: RowChange[][] = [];
  let bytes = 0;
  for (const row of page) {
    if (changes.length === 0 || bytes >= CHANGE_BYTES) {
      changes.push([]);
      bytes = 0;
    }
    changes.at(-1)?.push(row);
    bytes += row.table.length + row.key.length + (row.state?.length ?? 0);
  }
  return changes;
}

/** Applies the rows as one change. Throws if the database refuses (quarantines) the change. */
function applyRows(
  database: ReplicatedDatabase,
  id: { origin: string; version: number },
  rows: readonly RowChange[],
): void {
  const hlc = rows.reduce((latest, row) => (row.hlc > latest ? row.hlc : latest), 0n);
  const [refused] = database.apply([{ ...id, hlc, body: encodeBody(rows, hlc) }]).quarantined;
  if (refused === undefined) return;
  throw new AppError("schema-invalid", `the latest schema refuses rows of ${rows[0]?.table ?? ""}: ${refused.reason}`, {
    hint: "Nothing was changed. Correct those rows, or apply a schema that allows them.",
  });
}
