/**
 * A region can automatically remove a host that stays away for too long. This is the last step, which deletes the
 * host's machine rows, and the leases of the processes that registered them. Other hosts may have had the same worker
 * name, and their rows and leases must stay. A host is identified by the node ids that it has used.
 */
import type { RowWrite } from "@patina/base";
import { PATINA } from "@patina/daemon";
import { absenceOf, removedNodes } from "@patina/endpoints";
import type { HostAgent } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";
import type { AbsentWorkerHost } from "./absent-hosts.js";
import { splitIntoBatches, writeRows } from "./write-rows.js";

/** Deletes the host's rows. Returns the deletions of its leases, which the caller commits with its own record. */
export async function deleteHostRows(daemon: HostAgent, workers: Workers, host: AbsentWorkerHost): Promise<RowWrite[]> {
  const { database, log, events } = daemon;
  const { nodes, worker } = host;
  const rowsOfName = database.workerRows.of(worker);
  const adminRecords = database.orders.of(worker);
  const isThisHost = (node: string): boolean => nodes.includes(node);
  const hadRowsDeleted = (node: string): boolean => absenceOf(adminRecords, node)?.droppedIn !== undefined;
  // Another host is gone if an operator has removed it, or if its automatic removal has already deleted its rows.
  const isGone = (node: string): boolean =>
    isThisHost(node) || removedNodes(adminRecords).includes(node) || hadRowsDeleted(node);
  // If iad-1 wrote a row for the worker iad-2, and two hosts have had that name, the row may be meant for either. It is
  // deleted only when both are gone.
  const rows = rowsOfName.filter(
    ({ claimants: possibleOwners }) => possibleOwners.some(isThisHost) && possibleOwners.every(isGone),
  );

  // `buildDropWrites` builds deletions that the host can revert if it returns after all.
  for (const batch of splitIntoBatches(rows))
    await writeRows(daemon, database.droppedRows.buildDropWrites(worker, batch));
  if (rows.length > 0) {
    log.info({ worker, rows: rows.length }, "dropped the rows of a worker that has stayed away");
    const detail = `${rows.length} rows; it stayed away`;
    await events.recordDone(PATINA, { action: "delete", subject: `rows of ${worker}` }, detail);
  }

  // Leases belong to the name rather than to one host, so they stay while another host has rows or is up.
  const isNameStillUsed = rows.length < rowsOfName.length || !workers.down.has(worker);
  if (isNameStillUsed) return [];
  const leases = database.registrars.of(worker);
  return leases.map(({ source }) => database.registrars.buildDeletion(worker, source));
}
