/**
 * Saves a copy of this host's row before a replicated change replaces it. Another node may delete or overwrite the row
 * by mistake, for example by removing a host that still runs. The copy lets this host write the row again.
 */
import { keepCopyIfOwn } from "../rows/kept-rows.ts";
import type { TableRows } from "../rows/rows.ts";
import type { IncomingRow, LocalRow, RowMergerParts } from "./competing-rows.ts";

/** Saves `local`, the row that `incoming` is about to replace, if the row's owner column names this host. */
export function saveCopyIfOwn(parts: RowMergerParts, table: TableRows, incoming: IncomingRow, local: LocalRow): void {
  const row = { rows: table, key: incoming.key, keyBytes: incoming.row.key, stored: local.stored };
  keepCopyIfOwn(parts.db, parts.owners.self.worker, row);
}

/** Whether another node is overwriting a row that this node wrote, without becoming the row's owner. */
export function overwritesOurWrite(parts: RowMergerParts, incoming: IncomingRow, local: LocalRow): boolean {
  const lastWrite = local.stored?.clock;
  if (lastWrite === undefined) return false;
  const hasNewOwner = lastWrite.epoch !== incoming.stamp.epoch; // Each new owner raises a row's epoch.
  const oldWriter = lastWrite.origin;
  const newWriter = incoming.originIndex;
  if (hasNewOwner || oldWriter === newWriter) return false;
  return isThisNode(parts, oldWriter) && !isThisNode(parts, newWriter);
}

/** Rows refer to their writer by a number. The writer's full id begins with the id of its node. */
function isThisNode({ origins, owners }: RowMergerParts, writer: number): boolean {
  return origins.originOf(writer).startsWith(owners.self.node);
}
