/**
 * Interprets the history of an app's machines from a client's point of view. It tells which changes removed an endpoint
 * or changed its address, and which changes belong to one deployment, so that they can be reported or reverted
 * together.
 */
import { parseAddress } from "./address.ts";
import type { HistoryChange, MachineState } from "./history.ts";
import type { EndpointRules } from "./endpoint-rules.ts";

/** Changes of one app count as one deployment unless a longer pause than this separates them. */
export const DEPLOY_PAUSE_MS = 120_000;

export type EndpointEffect = "added" | "deleted" | "stopped" | "address-changed";

/**
 * The state that the setting `endpoints.only` requires of an endpoint, normally `started`. Undefined if any state will
 * do. The setting can name other columns too, but the history does not record them.
 */
export function startedStateOf({ only }: EndpointRules): string | undefined {
  return Object.entries(only).find(([column]) => column.toLowerCase() === "state")?.[1];
}

/**
 * Whether the machine is started and has a valid address. The history records an empty state for a table without a
 * `state` column, which counts as started.
 */
export function isEndpoint(machine: MachineState | null, startedState: string | undefined): boolean {
  if (machine === null) return false;
  const isStarted = startedState === undefined || machine.state === startedState || machine.state === "";
  return isStarted && parseAddress(machine.address) !== undefined;
}

/** Returns undefined if clients saw no difference, as when a stopped machine is deleted. */
export function effectOnEndpoint(
  { from, to }: Pick<HistoryChange, "from" | "to">,
  startedState: string | undefined,
): EndpointEffect | undefined {
  if (!isEndpoint(from, startedState)) return isEndpoint(to, startedState) ? "added" : undefined;
  if (to === null) return "deleted";
  if (to.state !== from?.state && !isEndpoint(to, startedState)) return "stopped";
  return to.address === from?.address ? undefined : "address-changed";
}

/** The machines that a deploy or a mistake has affected, by what happened to them. */
export interface ChangedMachines {
  readonly deleted: number;
  readonly stopped: number;
  readonly addressChanged: number;
}

export const NONE_CHANGED: ChangedMachines = { deleted: 0, stopped: 0, addressChanged: 0 };

export function countEffect(before: ChangedMachines, effect: EndpointEffect | undefined): ChangedMachines {
  return {
    deleted: before.deleted + Number(effect === "deleted"),
    stopped: before.stopped + Number(effect === "stopped"),
    addressChanged: before.addressChanged + Number(effect === "address-changed"),
  };
}

/**
 * Finds the latest run of changes that removed or redirected endpoints. `changes` are one region's, newest first.
 *
 * The run begins after the last endpoint was added, so that reverting it keeps the deploy before it. For example, after
 * "add A, add B, delete A, stop B", the run is "delete A, stop B". It is empty if an endpoint was added last.
 */
export function lastDisruption(changes: readonly HistoryChange[], startedState: string | undefined): HistoryChange[] {
  const run: HistoryChange[] = [];
  const machines = new Set<string>();
  for (const change of changes) {
    const effect = effectOnEndpoint(change, startedState);
    if (effect === undefined) continue;
    const pauseMs = Date.parse(run.at(-1)?.at ?? change.at) - Date.parse(change.at);
    // A run has at most one change per machine, so it also ends at an earlier change of the same machine.
    if (effect === "added" || pauseMs > DEPLOY_PAUSE_MS || machines.has(change.id)) break;
    run.push(change);
    machines.add(change.id);
  }
  return run;
}
