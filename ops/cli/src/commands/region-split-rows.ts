/**
 * In `patina region split`, a host (worker) has left `iad` and joined `ewr`, but the rows of its app instances
 * (machines) are still in `iad`. This file moves them. `source` is an agent of the old region.
 *
 * The host's registrar, which writes the rows for its containers and services, may already have written a row in the
 * new region. Moving that row then fails with `version-mismatch`, and only the old copy has to be deleted.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, must } from "@patina/base";
import { API } from "@patina/contract";
import { quoteName } from "@patina/database";
import { findRegionAgent, moveMachines, REGISTRAR_ROW_ID } from "@patina/operator";
import { pc } from "../colours.js";
import { counted, note } from "../output.js";
import type { Split, SplitFlags } from "./region-split-prepare.js";

const DELETED_AT_ONCE = 500;

/** Tries every machine, and then throws if any is left in the old region. */
export async function moveMachinesOf(
  { fleet, to, flags }: Split,
  source: PatinaClient,
  worker: string,
  ids: readonly string[],
): Promise<void> {
  if (ids.length === 0) return;
  const move = { fleet, table: flags.table, to: worker, region: to, set: {}, say: () => undefined };
  const failures = await moveMachines(move, ids, (id) => note(pc.dim(`${id} on ${worker}`)));
  if (failures.size === 0) return;

  const idsAtDestination = new Set(await machineIdsOn(await findRegionAgent(fleet, to), worker, flags));
  const conflictingIds = [...failures].filter(([, { code }]) => code === "version-mismatch").map(([id]) => id);
  const alreadyRegistered = conflictingIds.filter((id) => REGISTRAR_ROW_ID.test(id) && idsAtDestination.has(id));
  await deleteOldRows(source, flags.table, alreadyRegistered);
  for (const id of alreadyRegistered) failures.delete(id);
  if (failures.size === 0) return;

  const [id, { code, message, hint = "" }] = must([...failures][0], "a failure");
  throw new AppError(code, `${counted(failures.size, "machine")} of ${worker} did not move. ${id}: ${message}`, {
    hint: `${hint} Run the command again to move the rest.`.trim(),
  });
}

export async function machineIdsOn(
  client: PatinaClient,
  worker: string,
  { table, column }: SplitFlags,
): Promise<string[]> {
  const { rows } = await client.query([`SELECT id FROM ${quoteName(table)} WHERE ${quoteName(column)} = ?`, [worker]]);
  return rows.map(([value]) => String(value));
}

async function deleteOldRows(source: PatinaClient, table: string, ids: readonly string[]): Promise<void> {
  for (let at = 0; at < ids.length; at += DELETED_AT_ONCE) {
    const batch = ids.slice(at, at + DELETED_AT_ONCE);
    // Only a row's owner may delete it, and that worker has left, so this agent claims the rows first.
    await source.call(API.handOff, { body: batch.map((id) => ({ table, key: [id], claim: true as const })) });
    await source.call(API.deleteObjects, { path: { table }, body: batch.map((id) => ({ id })) });
  }
}
