/**
 * Reads and writes the records of outages, which say when workers or regions went down and came back. They are stored
 * as extra rows of the members table, which every release replicates.
 */
import type { RowWrite } from "@patina/base";
import type { Outage } from "@patina/endpoints";
import { MEMBER_RECORDS } from "../records/cluster-records.ts";
import { eventRow, type Read } from "./events.ts";
import { rowsTable } from "./layout.ts";
import { MEMBERS_TABLE_NAME } from "./members.ts";

export type OutageKind = "worker" | "region";

const { key: KEY, details: DETAILS } = MEMBER_RECORDS.outage;

export function readOutages(read: Read, kind: OutageKind): Outage[] {
  // The column `node` holds the record's id, `event/outage/<kind>/<key>`, and `db` holds its details as JSON.
  const sql = `SELECT node, db FROM ${rowsTable(MEMBERS_TABLE_NAME)} WHERE node > ? AND node < ?`;
  return read(sql, KEY.boundsOf(kind)).flatMap(([id, json]) => {
    const [, key] = KEY.partsIn(String(id)) ?? [];
    const details = DETAILS.decode(String(json));
    return key === undefined || details === undefined ? [] : [{ key, ...details }];
  });
}

export function outageRow(kind: OutageKind, { key, ...details }: Outage): RowWrite {
  return eventRow(KEY.of(kind, key), DETAILS.encode(details));
}

export function outageDeletion(kind: OutageKind, key: string): RowWrite {
  return { table: MEMBERS_TABLE_NAME, values: { node: KEY.of(kind, key) }, deleted: true };
}
