/**
 * Reads all rows of the database in pieces, for a peer that is so far behind that copying the rows is cheaper than
 * fetching each missed change. No transaction stays open between pieces, so rows can change during the transfer. This
 * is safe because a row's timestamp only increases: the peer gets each row as it was at the start, or in a newer state.
 *
 * Rows of known tables are read first, then rows of unknown tables, and tombstones last, so that a row which is deleted
 * during the transfer is still sent as a tombstone. If the schema changes, reading starts again from the beginning.
 */
import { type Change, hash32, type OriginId } from "@patina/base";
import type { GenerationFence } from "./generation-fence.ts";
import type { Origins } from "./origins.ts";
import { encodeBody, type RowChange } from "../rows/body-codec.ts";
import { afterTable, type Cursor, decodeCursor, encodeCursor, PHASE, START } from "./snapshot-cursor.ts";
import { SnapshotRows, type SnapshotRowsParts } from "./snapshot-rows.ts";

export interface SnapshotParts extends SnapshotRowsParts {
  readonly origins: Origins;
  readonly fence: GenerationFence;
  readonly schemaSql: string;
}

export interface SnapshotPiece {
  /** Rows grouped by the version that wrote them. Other rows of a version may be in other pieces. */
  readonly changes: readonly Change[];
  /** The cursor of the next piece; undefined after the last. */
  readonly next: Uint8Array | undefined;
}

/** The rows in a piece that one version (transaction) of one origin (writer) wrote. */
interface VersionRows {
  readonly origin: OriginId;
  readonly originIndex: number;
  readonly version: number;
  readonly rows: RowChange[];
}

interface PieceDraft {
  readonly rowsByVersion: Map<string, VersionRows>;
  bytes: number;
}

export class SnapshotReader {
  readonly #parts: SnapshotParts;
  readonly #schemaHash: number;
  readonly #rows: SnapshotRows;

  constructor(parts: SnapshotParts) {
    this.#parts = parts;
    this.#schemaHash = hash32(parts.schemaSql);
    this.#rows = new SnapshotRows(parts);
  }

  /** Reads about `bytesMax` bytes of rows, starting after the cursor or at the beginning. */
  piece(after: Uint8Array | undefined, bytesMax: number): SnapshotPiece {
    let cursor = after === undefined ? START : decodeCursor(after, this.#schemaHash, this.#parts.rows);
    const draft: PieceDraft = { rowsByVersion: new Map(), bytes: 0 };
    while (cursor.phase < PHASE.end && draft.bytes < bytesMax) cursor = this.#addRows(draft, cursor, bytesMax);
    const changes = [...draft.rowsByVersion.values()].map((group) => this.#toChange(group));
    return { changes, next: cursor.phase === PHASE.end ? undefined : encodeCursor(cursor, this.#schemaHash) };
  }

  /** Adds rows until the piece is full or the cursor's table ends, and returns where to continue. */
  #addRows(draft: PieceDraft, cursor: Cursor, bytesMax: number): Cursor {
    for (const { row, clock } of this.#rows.after(cursor)) {
      if (clock === undefined) continue; // The row was inserted directly into the SQLite file, and has no version.
      const { origin: originIndex, version } = clock;
      const id = `${originIndex}:${version}`;
      const origin = this.#parts.origins.originOf(originIndex);
      const group = draft.rowsByVersion.get(id) ?? { origin, originIndex, version, rows: [] };
      group.rows.push(row);
      draft.rowsByVersion.set(id, group);
      draft.bytes += row.key.length + (row.state?.length ?? 0) + row.table.length;
      // The size is checked after every row, because a single row can be a megabyte long.
      if (draft.bytes >= bytesMax) return { phase: cursor.phase, table: row.table, key: row.key };
    }
    return afterTable(cursor, this.#parts.rows);
  }

  /** The change gets its rows' latest timestamp, raised if a peer would take it for a write from before a restore. */
  #toChange({ origin, originIndex, version, rows }: VersionRows): Change {
    const hlc = this.#parts.fence.timestampPassingFence(originIndex, rows);
    return { origin, version, hlc, body: encodeBody(rows, hlc) };
  }
}
