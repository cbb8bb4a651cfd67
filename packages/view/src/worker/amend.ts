/**
 * Adds to a region's word what only a worker behind a cut knows: that it runs, and what it has written since. All else is the region's word,
 * so drains, removals and claims hold although the worker's own copy lacks them.
 */
import { type EndpointRules, machineIdOf, type MachineRow, WORKER_COLUMN } from "@patina/endpoints";
import type { RegionPart } from "../wire/messages.js";

export interface Knowledge {
  readonly worker: string | undefined;
  readonly rules: EndpointRules;
  /** The app in the worker's own copy. */
  readonly own: RegionPart | undefined;
  readonly hasWritten: (id: string) => boolean;
}

/** The same object if the worker has nothing to add. */
export function amended(told: RegionPart, knowledge: Knowledge): RegionPart {
  return withOwnConfirmed(withOwnWorker(withOwnWrites(told, knowledge), knowledge), knowledge);
}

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

/** The region may lack this worker's changes, but the worker has just added them. */
function withOwnConfirmed(told: RegionPart, { worker }: Knowledge): RegionPart {
  const { unconfirmed = {}, ...out } = told.out ?? {};
  if (worker === undefined || !Object.hasOwn(unconfirmed, worker)) return told;
  const others = Object.entries(unconfirmed).filter(([name]) => name !== worker);
  return { ...told, out: others.length === 0 ? out : { ...out, unconfirmed: Object.fromEntries(others) } };
}

/** An exclusion in `out` still hides the machines. So does what the worker has said about itself and its registrars behind the cut. */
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
