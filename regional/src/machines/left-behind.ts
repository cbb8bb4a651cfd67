/**
 * Finds those of a response's machines that a former host has left behind. If a new host replaces `iad-2`, the old
 * host's rows still name a running worker, but must not get traffic.
 */
import type { MachineRow, OutOfService } from "@patina/endpoints";
import type { FormerHosts } from "./former-hosts.js";

/** Returns their ids by worker, as in `{ former: { "iad-2": { "web-1": true } } }`, or `{}` if there are none. */
export function findLeftBehind(
  formerHosts: FormerHosts,
  machines: readonly MachineRow[],
  workers: readonly string[],
  addressColumn: string,
): Pick<OutOfService, "former"> {
  // The set is built only on demand, because few workers have machines from a former host.
  let responseIds: ReadonlySet<string> | undefined;
  const isInResponse = (id: string): boolean => {
    responseIds ??= new Set(machines.map((row) => String(row["id"] ?? row[addressColumn])));
    return responseIds.has(id);
  };
  const entries: [worker: string, ids: Record<string, true>][] = [];
  for (const worker of workers) {
    const allLeftBehind = formerHosts.leftBehindMachines(worker);
    const found = allLeftBehind.filter(({ id }) => isInResponse(id));
    if (found.length > 0) entries.push([worker, Object.fromEntries(found.map(({ id }) => [id, true as const]))]);
  }
  return entries.length === 0 ? {} : { former: Object.fromEntries(entries) };
}
