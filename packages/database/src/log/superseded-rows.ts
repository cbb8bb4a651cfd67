/**
 * Removes the rows of a quarantined change that later writes or deletions have superseded. A quarantined change is one
 * that this database could not apply, but still forwards to peers. Its superseded rows would have no effect here, and
 * would bring deleted rows back at a peer that never received the deletion.
 */
import { type Change, compareStamps, MalformedError } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { DroppedNames } from "../rows/dropped-names.ts";
import type { Origins } from "./origins.ts";
import type { UnknownRows } from "../rows/unknown-rows.ts";
import { decodeBody, encodeBody, type RowChange } from "../rows/body-codec.ts";
import { decodeKey } from "../rows/row-codec.ts";
import type { Clock } from "../rows/row-clock.ts";
import { otherSpellingOf, type TableRows } from "../rows/rows.ts";
import { readTombstone } from "../rows/tombstones.ts";

export interface SupersededRowsParts {
  readonly db: Database;
  readonly rows: ReadonlyMap<string, TableRows>;
  readonly unknownRows: UnknownRows;
  readonly dropped: DroppedNames;
  readonly origins: Origins;
  readonly rowsMax: number;
}

export class SupersededRows {
  readonly #parts: SupersededRowsParts;

  constructor(parts: SupersededRowsParts) {
    this.#parts = parts;
  }

  /** The change without superseded rows; undefined if none is left. Unreadable bytes are returned as they are. */
  removeFrom(change: Change): Change | undefined {
    const rows = this.#rowsOf(change);
    // A snapshot may already have brought some of the change's own rows. Those compare as equal, and are kept.
    const remainingRows = rows?.filter((row) => this.#compare(change, row) >= 0);
    if (remainingRows === undefined || remainingRows.length === rows?.length) return change;
    const { origin, version, hlc } = change;
    return remainingRows.length === 0 ? undefined : { origin, version, hlc, body: encodeBody(remainingRows, hlc) };
  }

  #rowsOf({ body, hlc }: Change): readonly RowChange[] | undefined {
    return unlessMalformed(() => decodeBody(body, hlc, this.#parts.rowsMax));
  }

  /** Negative if the local state wins, 0 if it is this very row, positive if the row would win. */
  #compare({ origin, version }: Change, { table, key, epoch, hlc }: RowChange): number {
    if (this.#parts.dropped.isRowDropped(table, hlc)) return -1;
    const localClock = this.#clockOf(table, key);
    if (localClock === undefined) return 1;
    const localStamp = { ...localClock, origin: this.#parts.origins.originOf(localClock.origin) };
    return compareStamps({ epoch, hlc, origin, version }, localStamp);
  }

  /** Returns the local timestamp for a key, from its table, from the rows of unknown tables, or from its tombstone. */
  #clockOf(table: string, sentKey: Uint8Array): Clock | undefined {
    const { db, rows: tables, unknownRows } = this.#parts;
    const key = unlessMalformed(() => decodeKey(sentKey, sentKey.length));
    if (key === undefined) return undefined;
    // A key with a different number of columns belongs to another definition of the table.
    const rows = tables.get(table)?.table.key.length === key.length ? tables.get(table) : undefined;
    const keyBytes = otherSpellingOf(db, table, rows, { key, keyBytes: sentKey }) ?? sentKey;
    const row = rows?.read(key, keyBytes);
    return row?.clock ?? unknownRows.read(db, table, keyBytes)?.clock ?? readTombstone(db, table, keyBytes);
  }
}

function unlessMalformed<T>(decode: () => T): T | undefined {
  try {
    return decode();
  } catch (thrown) {
    if (thrown instanceof MalformedError) return undefined;
    throw thrown;
  }
}
