/**
 * Corrects the app state that a worker with a stale replica reads from its own region through a router. A worker behind
 * a network partition knows two things that the region does not: that it is running, and what it has written since.
 * Everything else is taken from the relayed state, so drains, removals and other workers' claims apply although the
 * worker's own replica lacks them.
 */
import { type EndpointRules, machineIdOf, type MachineRow, WORKER_COLUMN } from "@patina/endpoints";
import type { RegionPart } from "../wire/messages.js";

export interface Knowledge {
  readonly worker: string | undefined;
  readonly rules: EndpointRules;
  /** The app's state in the worker's own replica. */
  readonly own: RegionPart | undefined;
  /** Whether the worker has written this machine since its replica became stale. */
  readonly hasWritten: (id: string) => boolean;
}

/** Returns `relayed` itself if the worker has nothing to add. */
export function amended(told: RegionPart, knowledge: Knowledge): RegionPart {
  return withOwnConfirmed(withOwnWorker(withOwnWrites(told, knowledge), knowledge), knowledge);
}

/** Applies the worker's own writes and deletions, except to machines that another worker has claimed. */
function withOwnWrites(told: RegionPart, { worker, own, rules, hasWritten }: Knowledge): RegionPart {
  if (own === undefined) return told;
  const writtenIn = ({ machines }: RegionPart): Map<string, MachineRow> =>
    new Map(machines.map((row) => [machineIdOf(row, rules), row] as const).filter(([id]) => hasWritten(id)));
  const [theirs, mine] = [writtenIn(told), writtenIn(own)];
  const columns = Object.keys(told.hosts ?? { [WORKER_COLUMN]: {} });
  const isUntold = (id: string): boolean => {
    const [their, my] = [theirs.get(id), mine.get(id)];
    if (their === undefined) return true;
    const isClaimed = columns.some((column) => Boolean(their[column]) && their[column] !== (my?.[column] ?? worker));
    return !isClaimed && JSON.stringify(their) !== JSON.stringify(my);
  };
  const untold = new Set([...theirs.keys(), ...mine.keys()].filter(isUntold));
  if (untold.size === 0) return told;
  const machines = [
    ...told.machines.filter((row) => !untold.has(machineIdOf(row, rules))),
    ...[...mine].filter(([id]) => untold.has(id)).map(([, row]) => row),
  ];
  if (told.class === null) return { ...own, machines };
  return { ...told, class: own.class === "serving" ? own.class : told.class, machines };
}

/** Removes this worker from the unconfirmed ones. The region may lack its changes, but they have just been added. */
function withOwnConfirmed(told: RegionPart, { worker }: Knowledge): RegionPart {
  const { unconfirmed = {}, ...out } = told.out ?? {};
  if (worker === undefined || !Object.hasOwn(unconfirmed, worker)) return told;
  const others = Object.entries(unconfirmed).filter(([name]) => name !== worker);
  return { ...told, out: others.length === 0 ? out : { ...out, unconfirmed: Object.fromEntries(others) } };
}

/**
 * Removes this worker from those that are down, and uses its own view of its registrars' leases. Its machines stay
 * hidden if either side knows of an exclusion, such as a drain.
 */
function withOwnWorker(told: RegionPart, { worker, own }: Knowledge): RegionPart {
  const { hosts = {}, out = {} } = told;
  if (worker === undefined || !Object.values(hosts).some((down) => Object.hasOwn(down, worker))) return told;
  const isExcluded = (part: RegionPart | undefined): boolean => Object.hasOwn(part?.out?.workers ?? {}, worker);
  if (out.drained === true || isExcluded(told) || isExcluded(own)) return told;
  const others = Object.entries(hosts).map(([column, down]) => {
    return [column, Object.fromEntries(Object.entries(down).filter(([name]) => name !== worker))] as const;
  });
  const isOwn = (prefix: string): boolean => prefix.startsWith(`${worker}/`);
  const registrars = [
    ...(out.registrars ?? []).filter((it) => !isOwn(it)),
    ...(own?.out?.registrars ?? []).filter(isOwn),
  ];
  const said = registrars.length + (out.registrars?.length ?? 0) === 0 ? {} : { out: { ...out, registrars } };
  return { ...told, hosts: Object.fromEntries(others), ...said };
}
