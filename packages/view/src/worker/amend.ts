/**
 * A worker that is cut off from the rest of its region has a stale replica, so it reads its region's apps through a
 * router instead. That `relayed` state is wrong about the worker itself, which the region can no longer hear.
 *
 * This file corrects it from the worker's `own` replica. Everything else is taken from the relayed state, so drains,
 * removals and other workers' claims apply although the worker's replica lacks them. In both states, `out` has the
 * reasons for which machines are out of service.
 */
import type { RegionPart } from "../wire/messages.js";
import { type LocalKnowledge, withOwnWrites } from "./own-writes.js";

/** Returns `relayed` itself if the worker has nothing to add. */
export function amended(relayed: RegionPart, knowledge: LocalKnowledge): RegionPart {
  const { worker, own } = knowledge;
  let state = withOwnWrites(relayed, knowledge); // Adds what the worker has written since it was cut off.
  if (worker === undefined) return state;
  if (isListedAsDown(state, worker) && !isTakenOutOfService(state, worker, own)) {
    state = withThisWorkerUp(state, worker);
    state = withOwnLeases(state, worker, own);
  }
  return withThisWorkerConfirmed(state, worker);
}

/** `hosts` lists the workers that are down under the column that names them: `{ worker: { "iad-2": "dead" } }`. */
function isListedAsDown({ hosts = {} }: RegionPart, worker: string): boolean {
  return Object.values(hosts).some((down) => Object.hasOwn(down, worker));
}

/** A worker that was drained or removed, for example, stays down if either side knows of that. */
function isTakenOutOfService(relayed: RegionPart, worker: string, own: RegionPart | undefined): boolean {
  const isWholeRegionDrained = relayed.out?.drained === true;
  const excludesWorker = (state: RegionPart | undefined): boolean => Object.hasOwn(state?.out?.workers ?? {}, worker);
  return isWholeRegionDrained || excludesWorker(relayed) || excludesWorker(own);
}

function withThisWorkerUp(relayed: RegionPart, worker: string): RegionPart {
  const { hosts = {} } = relayed;
  const otherDownWorkers = Object.entries(hosts).map(([column, down]) => [column, withoutKey(down, worker)] as const);
  return { ...relayed, hosts: Object.fromEntries(otherDownWorkers) };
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
function withThisWorkerConfirmed(relayed: RegionPart, worker: string): RegionPart {
  const { unconfirmed = {}, ...out } = relayed.out ?? {};
  if (!Object.hasOwn(unconfirmed, worker)) return relayed;
  const others = Object.entries(unconfirmed).filter(([name]) => name !== worker);
  return { ...relayed, out: others.length === 0 ? out : { ...out, unconfirmed: Object.fromEntries(others) } };
}

function withoutKey<T>(record: Readonly<Record<string, T>>, key: string): Record<string, T> {
  return Object.fromEntries(Object.entries(record).filter(([name]) => name !== key));
}
