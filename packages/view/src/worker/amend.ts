/**
 * A worker that is cut off from the rest of its region has a stale replica, so it reads its region's apps through a
 * router instead. That `relayed` state is wrong about the worker itself: the region thinks that the worker is down, and
 * lacks the machines that it has written since.
 *
 * This file corrects those two things from the worker's `own` replica. Everything else is taken from the relayed state,
 * so drains, removals and other workers' claims apply although the worker's replica lacks them.
 */
import type { RegionPart } from "../wire/messages.js";
import { type LocalKnowledge, withOwnWrites } from "./own-writes.js";

/** Returns `relayed` itself if the worker has nothing to add. */
export function amended(relayed: RegionPart, knowledge: LocalKnowledge): RegionPart {
  const withWrites = withOwnWrites(relayed, knowledge);
  const withWorker = withThisWorkerUp(withWrites, knowledge);
  return withThisWorkerConfirmed(withWorker, knowledge);
}

/** Removes this worker from those that are down, unless either side knows of an exclusion, such as a drain. */
function withThisWorkerUp(relayed: RegionPart, { worker, own }: LocalKnowledge): RegionPart {
  // `hosts` lists the workers that are down under the column that names them, as in `{ worker: { "iad-2": "dead" } }`.
  // `out` has the other reasons for which machines are hidden.
  const { hosts = {}, out = {} } = relayed;
  if (worker === undefined || !Object.values(hosts).some((down) => Object.hasOwn(down, worker))) return relayed;
  const isExcluded = (part: RegionPart | undefined): boolean => Object.hasOwn(part?.out?.workers ?? {}, worker);
  if (out.drained === true || isExcluded(relayed) || isExcluded(own)) return relayed;
  const otherDownWorkers = Object.entries(hosts).map(([column, down]) => [column, withoutKey(down, worker)] as const);
  return withOwnLeases({ ...relayed, hosts: Object.fromEntries(otherDownWorkers) }, worker, own);
}

/**
 * A registrar is a process that registers machines under a lease. `out.registrars` lists those whose lease has expired,
 * as `WORKER/SOURCE/`. For this worker's registrars, its own list replaces the region's.
 */
function withOwnLeases(relayed: RegionPart, worker: string, own: RegionPart | undefined): RegionPart {
  const { out = {} } = relayed;
  const isOnThisWorker = (prefix: string): boolean => prefix.startsWith(`${worker}/`);
  const expiredInRegion = out.registrars ?? [];
  const expiredHere = (own?.out?.registrars ?? []).filter(isOnThisWorker);
  if (expiredInRegion.length === 0 && expiredHere.length === 0) return relayed;
  const registrars = [...expiredInRegion.filter((it) => !isOnThisWorker(it)), ...expiredHere];
  return { ...relayed, out: { ...out, registrars } };
}

/**
 * The region lists a worker as unconfirmed if it may lack that worker's latest writes. `withOwnWrites` has added this
 * worker's writes, so it is taken off that list.
 */
function withThisWorkerConfirmed(relayed: RegionPart, { worker }: LocalKnowledge): RegionPart {
  const { unconfirmed = {}, ...out } = relayed.out ?? {};
  if (worker === undefined || !Object.hasOwn(unconfirmed, worker)) return relayed;
  const others = Object.entries(unconfirmed).filter(([name]) => name !== worker);
  return { ...relayed, out: others.length === 0 ? out : { ...out, unconfirmed: Object.fromEntries(others) } };
}

function withoutKey<T>(record: Readonly<Record<string, T>>, key: string): Record<string, T> {
  return Object.fromEntries(Object.entries(record).filter(([name]) => name !== key));
}
