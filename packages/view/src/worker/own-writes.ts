/**
 * Lets a worker (a host) see its own writes while it is cut off from the rest of its region. It then reads each app's
 * state (`RegionPart`) through a router. If the worker has just stopped a machine, that `relayed` state still shows
 * the machine as started, so this file replaces the row with the one from the worker's `own` replica.
 */
import { type EndpointRules, machineIdOf, type MachineRow, WORKER_COLUMN } from "@patina/endpoints";
import type { RegionPart } from "../wire/messages.js";

export interface LocalKnowledge {
  readonly worker: string | undefined;
  readonly rules: EndpointRules;
  /** The app's state in the worker's own replica. */
  readonly own: RegionPart | undefined;
  /** Whether the worker has written this machine since its replica became stale. */
  readonly hasWritten: (id: string) => boolean;
}

export function withOwnWrites(relayed: RegionPart, knowledge: LocalKnowledge): RegionPart {
  const { worker, own, rules } = knowledge;
  if (own === undefined) return relayed;
  // Compare the two sides only for the machines that this worker has written.
  const relayedRows = writtenMachinesById(relayed, knowledge);
  const ownRows = writtenMachinesById(own, knowledge);
  // A machine's worker is usually in the column `worker`, but a schema can use others. `hosts` reveals their names,
  // because it groups the down workers by column, even if there are none: `{ worker: { "iad-3": "dead" } }`.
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
  // The app is serving if either side says so.
  return { ...relayed, class: own.class === "serving" ? own.class : relayed.class, machines };
}

function writtenMachinesById({ machines }: RegionPart, { rules, hasWritten }: LocalKnowledge): Map<string, MachineRow> {
  return new Map(machines.map((row) => [machineIdOf(row, rules), row] as const).filter(([id]) => hasWritten(id)));
}

/** Whether this worker's version of a machine replaces the region's. `ownRow` is undefined after a deletion. */
function needsCorrection(
  relayedRow: MachineRow | undefined,
  ownRow: MachineRow | undefined,
  workerColumns: readonly string[],
  thisWorker: string | undefined,
): boolean {
  if (relayedRow === undefined) return true; // The region has not heard of this machine.
  // Another worker may have taken the machine over. If we have it on iad-1 and the region on iad-2, the region wins.
  for (const column of workerColumns) {
    // If we have deleted the row, the machine is assumed to have been on this worker.
    const expectedOwner = ownRow?.[column] ?? thisWorker;
    const isClaimedByAnotherWorker = Boolean(relayedRow[column]) && relayedRow[column] !== expectedOwner;
    if (isClaimedByAnotherWorker) return false;
  }
  return JSON.stringify(relayedRow) !== JSON.stringify(ownRow);
}
