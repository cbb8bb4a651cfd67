/**
 * Corrects what an app's relayed state says about this worker. A worker that is cut off from its region has a stale
 * replica, so a router relays the region's apps to the worker. But the region no longer hears from the worker. For
 * example, `iad-2` would read that it is dead, and would miss the machine that it has just registered.
 *
 * The rest of the relayed state stays unchanged. Drains, removals and other workers' claims to a machine therefore
 * apply even if the worker's replica lacks them.
 */
import { assessRow, healthOfRow } from "@patina/endpoints";
import type { RegionPart as AppState } from "../wire/messages.ts";
import { withOwnLeases } from "./own-leases.ts";
import { type LocalKnowledge, withOwnWrites } from "./own-writes.ts";

/** Returns the corrected state, or the same `relayed` object if nothing needs correcting. */
export function withLocalCorrections(relayed: AppState, knowledge: LocalKnowledge): AppState {
  const { worker, own: inReplica } = knowledge;
  // 1. Add what the worker has written since it was cut off.
  let state = withOwnWrites(relayed, knowledge);
  if (worker === undefined) return state;

  // 2. If the region wrongly lists the worker as down, mark the worker as up.
  const isWronglyDown = isListedAsDown(state, worker) && !isTakenOutOfService(state, inReplica, worker);
  if (isWronglyDown) state = withWorkerUp(state, worker);

  // 3. A lease's expiry is a write too, so the worker's replica decides while its writes do not reach the region.
  if (isWronglyDown || relayed.late_workers?.includes(worker) === true) state = withOwnLeases(state, worker, inReplica);

  // 4. The region may suspect the worker, or warn that it lacks the latest writes, which have now been added.
  state = withWorkerConfirmed(state, worker);

  // 5. If the worker reaches none of its peers, its clients probably cannot reach their machines either. And if the
  // relayed state is no longer updated, only the worker notices that a peer dies.
  return withPeersUnreached(state, worker, knowledge);
}

/** `hosts` lists the workers that are down under the column that names them: `{ worker: { "iad-2": "dead" } }`. */
function isListedAsDown({ hosts: downByColumn = {} }: AppState, worker: string): boolean {
  return Object.values(downByColumn).some((down) => Object.hasOwn(down, worker));
}

function isTakenOutOfService(relayed: AppState, inReplica: AppState | undefined, worker: string): boolean {
  // `out` has the reasons to avoid machines, other than a worker being down.
  const isWholeRegionDrained = relayed.out?.drained === true;
  return isWholeRegionDrained || excludesWorker(relayed, worker) || excludesWorker(inReplica, worker);
}

/** Whether the state tells clients to avoid the worker, for example because it was drained or removed. */
function excludesWorker(state: AppState | undefined, worker: string): boolean {
  const excludedWorkers = state?.out?.workers ?? {};
  return Object.hasOwn(excludedWorkers, worker);
}

function withWorkerUp(state: AppState, worker: string): AppState {
  const { hosts: downByColumn = {} } = state;
  const stillDown = Object.entries(downByColumn).map(([column, down]) => [column, withoutKey(down, worker)] as const);
  const { out } = state;
  const isReplaced = out?.reused !== undefined && Object.hasOwn(out.reused, worker);
  return {
    ...state,
    hosts: Object.fromEntries(stillDown),
    ...(isReplaced && {
      out: { ...out, former: withoutKey(out.former ?? {}, worker), reused: withoutKey(out.reused ?? {}, worker) },
    }),
  };
}

function withWorkerConfirmed(state: AppState, worker: string): AppState {
  const { unconfirmed = {}, suspected = [], ...otherReasons } = state.out ?? {};
  if (!Object.hasOwn(unconfirmed, worker) && !suspected.includes(worker)) return state;
  const [stillUnconfirmed, stillSuspected] = [withoutKey(unconfirmed, worker), suspected.filter((it) => it !== worker)];
  const out = {
    ...otherReasons,
    ...(Object.keys(stillUnconfirmed).length > 0 && { unconfirmed: stillUnconfirmed }),
    ...(stillSuspected.length > 0 && { suspected: stillSuspected }),
  };
  return { ...state, out };
}

/**
 * Demotes the peers that this worker has reason to doubt. They are not marked as down, because the region vouches for
 * them: a tag that only they have must still resolve.
 */
function withPeersUnreached(state: AppState, worker: string, knowledge: LocalKnowledge): AppState {
  const { rules, own, reachesNoPeer, isLenderSilent } = knowledge;
  if (!reachesNoPeer && !isLenderSilent) return state;
  const { machines, hosts = {}, out } = state;
  const region = { region: "", instances: machines, hosts, ...(out && { out }) };
  const rows = machines.map((row) => ({ row, ...assessRow(row, hosts, out, rules) }));
  const runsHere = rows.some((it) => it.worker === worker && healthOfRow(region, it.row, rules) === "passing");
  if (reachesNoPeer && !runsHere) return state; // `OwnOutage` sends this app's traffic to another region.
  const peers = new Set(rows.flatMap((it) => (it.worker === worker ? [] : (it.worker ?? []))));
  const isDownHere = (peer: string): boolean => reachesNoPeer || (own !== undefined && isListedAsDown(own, peer));
  const unreached = [...peers].filter((peer) => isDownHere(peer) && !isListedAsDown(state, peer));
  if (!reachesNoPeer && unreached.length === 0) return state;
  return { ...state, out: { ...out, unreached: [...(out?.unreached ?? []), ...unreached] } };
}

function withoutKey<T>(record: Readonly<Record<string, T>>, key: string): Record<string, T> {
  return Object.fromEntries(Object.entries(record).filter(([name]) => name !== key));
}
