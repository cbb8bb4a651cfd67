/**
 * Finds the rows whose timestamps are in the future, because a host with a wrong clock wrote them, and the deletions
 * that have lost to those rows. For example, a host writes a row at 12:00, but dates it next year. A deletion at 12:05
 * then has no effect. A restore that repairs the timestamps repeats that deletion.
 */
import { type Hlc, originNode, type RowWrite } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { Origins } from "../log/origins.ts";
import { eachRow } from "../rows/rows.ts";
import { findTombstone } from "../rows/tombstones.ts";
import { UnknownColumns } from "../rows/unknown-columns.ts";
import { RESERVED_PREFIX } from "../sql/reserved.ts";
import { tablesOf } from "../tables/hidden.ts";
import { readMeta, type Table } from "../tables/layout.ts";
import { parseSchema } from "../tables/schema.ts";

/**
 * Finds the rows that are deleted in `sound`, a database without future timestamps, but that survive in `db` because of
 * a timestamp (`hlc`) above `now`. Returns the writes that delete them again.
 */
export function deletionsLostToFutureRows(db: Database, sound: Database, now: Hlc): RowWrite[] {
  const origins = new Origins(db);
  // A host writes under one or more writer ids (origins), which all begin with its node id.
  const lastCorrectTimestamp = sound
    .prepare("SELECT max(hlc) FROM _patina_origins WHERE origin LIKE ? || '%'")
    .pluck()
    .safeIntegers(true);
  const deletions: RowWrite[] = [];
  const userTables = tablesIn(db).filter(({ name, isHidden }) => !isHidden && !name.startsWith(RESERVED_PREFIX));
  for (const table of userTables) {
    for (const { key, clock } of rowsFromFuture(db, table, now)) {
      const tombstone = findTombstone(sound, table, key);
      if (tombstone === undefined) continue; // The row was not deleted.
      // A row's epoch rises when its owner changes. The higher epoch always wins, so the wrong clock played no part.
      if (tombstone.epoch !== clock.epoch) continue;
      // The row's true time is unknown, but it is after its host's last correctly dated write, say at 11:00.
      const writerNode = originNode(origins.originOf(clock.origin));
      const correctUntil = lastCorrectTimestamp.get(writerNode) as Hlc | null;
      if (correctUntil === null) continue; // The host has no such write to compare with, so the row stays.
      // A deletion at 10:00 certainly came before the row, which has rightly won. A deletion at 12:05 is repeated.
      const wasDeletedBeforeWrite = tombstone.hlc <= correctUntil;
      if (wasDeletedBeforeWrite) continue;
      const values = Object.fromEntries(table.key.map((name, at) => [name, key[at] ?? null]));
      // `asOwner` makes the deletion on behalf of the worker that owns the row.
      deletions.push({ table: table.name, values, deleted: true, asOwner: true });
    }
  }
  return deletions;
}

/** Yields the rows dated after `now`. A row's `clock` records when (`hlc`) and by whom it was last written. */
export function* rowsFromFuture(db: Database, table: Table, now: Hlc) {
  for (const { clock, ...row } of eachRow(db, table, new UnknownColumns(db)))
    if (clock !== undefined && clock.hlc > now) yield { ...row, clock };
}

export function tablesIn(db: Database): Table[] {
  return tablesOf(db, parseSchema(readMeta(db, "schema") ?? ""));
}
