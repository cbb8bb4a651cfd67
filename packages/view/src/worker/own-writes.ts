/**
 * Lets a worker (a host) see its own writes while it is cut off from the rest of its region. Such a worker reads each
 * app's state (`RegionPart`) through a router. Suppose that the worker stops a machine. The write cannot reach the
 * region, so the `relayed` state still shows the machine as started. This file replaces the relayed row with the row
 * from the worker's `own` replica, unless another worker has taken the machine over.
 */
import { type EndpointRules, machineIdOf, type MachineRow, WORKER_COLUMN } from "@patina/endpoints";
import type { RegionPart } from "../wire/messages.ts";

export interface LocalKnowledge {
  readonly worker: string | undefined;
  readonly rules: EndpointRules;
  /** The app's state in the worker's own replica. */
  readonly own: RegionPart | undefined;
  /** Whether the worker has written this machine since its replica became stale. */
  readonly hasWritten: (id: string) => boolean;
  /** No other host of the region responds to the worker on any port. */
  readonly reachesNoPeer: boolean;
  /** The relayed state has stopped receiving changes. */
  readonly isLenderSilent?: boolean;
}

/** Returns the relayed state with the worker's writes applied, or the same `relayed` object if they change nothing. */
export function withOwnWrites(relayed: RegionPart, knowledge: LocalKnowledge): RegionPart {
  const { worker, own, rules } = knowledge;
  if (own === undefined) return relayed;
  // Compare the two states only for the machines that this worker has written.
  const relayedRows = writtenMachinesById(relayed, knowledge);
  const ownRows = writtenMachinesById(own, knowledge);
  // Find the columns that name a machine's worker, which depend on the schema. `hosts` has a key for each such column,
  // even if no worker is down. For example, `{ worker: { "iad-3": "dead" } }` gives the column `worker`.
  const workerColumns = relayed.hosts ? Object.keys(relayed.hosts) : [WORKER_COLUMN];
  const idsToCorrect = new Set<string>();
  for (const id of [...relayedRows.keys(), ...ownRows.keys()])
    if (needsCorrection(relayedRows.get(id), ownRows.get(id), workerColumns, worker)) idsToCorrect.add(id);
  if (idsToCorrect.size === 0) return relayed;

  const machines = [
    ...relayed.machines.filter((row) => !idsToCorrect.has(machineIdOf(row, rules))),
    ...[...ownRows].filter(([id]) => idsToCorrect.has(id)).map(([, row]) => row),
  ];
  // An app's `class` is `serving`, `standby`, or null if the app is absent.
  const regionLacksApp = relayed.class === null;
  if (regionLacksApp) return { ...own, machines };
  // The app is serving if either state says so.
  return { ...relayed, class: own.class === "serving" ? own.class : relayed.class, machines };
}

function writtenMachinesById({ machines }: RegionPart, { rules, hasWritten }: LocalKnowledge): Map<string, MachineRow> {
  return new Map(machines.map((row) => [machineIdOf(row, rules), row] as const).filter(([id]) => hasWritten(id)));
}

/** Whether `ownRow` replaces `relayedRow`. `ownRow` is undefined if this worker has deleted the machine. */
function needsCorrection(
  relayedRow: MachineRow | undefined,
  ownRow: MachineRow | undefined,
  workerColumns: readonly string[],
  thisWorker: string | undefined,
): boolean {
  if (relayedRow === undefined) return true; // The region has not heard of this machine.
  // Another worker may have taken the machine over. If `ownRow` says iad-1 and `relayedRow` says iad-2, the relayed row
  // stays.
  for (const column of workerColumns) {
    // A deleted row names no worker, so the machine is assumed to have been on this worker.
    const expectedOwner = ownRow?.[column] ?? thisWorker;
    const isClaimedByAnotherWorker = Boolean(relayedRow[column]) && relayedRow[column] !== expectedOwner;
    if (isClaimedByAnotherWorker) return false;
  }
  return JSON.stringify(relayedRow) !== JSON.stringify(ownRow);
}
