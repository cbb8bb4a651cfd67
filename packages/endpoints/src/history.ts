/**
 * Types and helper functions for the change history of an app's machines. Each region records its own history, and a
 * router merges those of several regions. Times are ISO 8601 in UTC, so they sort as text.
 */
import { type MachineRow, WEIGHTS } from "./labels.ts";
import { type ContainerLabel, containerOf, statusOf, statusText } from "./machine-status.ts";
import { failedCheckOutput } from "./out.ts";

export interface MachineState {
  readonly state: string;
  readonly worker: string;
  readonly address: string;
  /** Only changes have a weight. It is absent if it is 1, or if version 0.5.0 or earlier recorded the change. */
  readonly weight?: number | undefined;
  /** `starting`, `failing` or `stopped`. It is absent if `state` says it all, or if 0.6.0 or earlier recorded it. */
  readonly status?: string | undefined;
  readonly cause?: string | undefined;
  readonly container?: ContainerLabel | undefined;
}

/** What the history records about a row besides its state. Only the row is read, so all agents record the same. */
export function describedStateOf(state: string, row: MachineRow): Pick<MachineState, "status" | "cause" | "container"> {
  const isStarted = state === "started";
  const described = statusOf({ row, isStarted, check: failedCheckOutput("", undefined, row) });
  const container = containerOf(row);
  return { ...(described.cause !== undefined && described), ...(container && { container }) };
}

/** A state that a user has invented, such as `suspended`, is shown as it is. */
export function statusInHistory({ state, status }: MachineState): string {
  return status ?? (state === "started" ? "healthy" : state);
}

export interface HistoryChange {
  /** The time of the change, by the clock of the agent that wrote the row. */
  readonly at: string;
  readonly region: string;
  readonly id: string;
  /** The new state (`added` if that is empty), `removed`, or `moved` for a new worker, address or weight. */
  readonly change: string;
  /** `from` is null for a new machine, and `to` is null for a deleted one. */
  readonly from: MachineState | null;
  readonly to: MachineState | null;
}

/** The period for which a region's responding agent has the full history. */
export interface HistoryCoverage {
  readonly region: string;
  readonly complete_since: string;
  /** Periods in which the agent was not running. For these, it knows only the last change of each machine. */
  readonly gaps: readonly { readonly from: string; readonly to: string }[];
}

/** The fields that say how complete a history response is. */
export interface HistoryEnd {
  readonly regions: readonly HistoryCoverage[];
  readonly missing: readonly { readonly region: string; readonly reason: string }[];
  /** The limit has truncated the list. */
  readonly more: boolean;
}

export interface History extends HistoryEnd {
  /** Sorted with the newest change first. */
  readonly changes: readonly HistoryChange[];
}

/** An app's machines as they were at the time `at`. */
export interface PastMachines extends HistoryEnd {
  readonly at: string;
  /** False if a region is missing, had a gap at that time, or has more machines than are listed. */
  readonly complete: boolean;
  readonly machines: readonly (MachineState & { readonly region: string; readonly id: string })[];
}

/** Returns the value of `HistoryChange.change`. */
export function changeBetween(from: MachineState | null, to: MachineState | null): string {
  if (to === null) return "removed";
  return from?.state === to.state && !isStatusChange({ from, to }) ? "moved" : to.state || "added";
}

/** Whether only the status or its cause has changed, as when a starting machine crashes. */
export function isStatusChange({ from, to }: Pick<HistoryChange, "from" | "to">): boolean {
  if (from === null || to === null || !hasNewStatus(from, to)) return false;
  return (["state", "worker", "address", "weight"] as const).every((field) => from[field] === to[field]);
}

function hasNewStatus(from: MachineState | null, to: MachineState): boolean {
  return from?.state !== to.state || from.status !== to.status || from.cause !== to.cause;
}

/** Names the kind of change. It avoids the JSON's word `moved`, which could be confused with `patina move`. */
export function changeText({ from, to }: Pick<HistoryChange, "from" | "to">): string {
  if (to === null) return "deleted";
  if (from?.state !== to.state) return changeBetween(from, to);
  if (from.address !== to.address) return "address changed";
  return from.worker === to.worker ? "weight changed" : "worker changed";
}

/** Describes a change for people, with the machine's new status if it has one, and the values of a changed weight. */
export function describeChange(change: Pick<HistoryChange, "from" | "to">): {
  status: string;
  cause?: string | undefined;
} {
  const { from, to } = change;
  if (to === null) return { status: changeText(change) };
  const [text, cause] = hasNewStatus(from, to) ? [statusInHistory(to) || "added", to.cause] : [changeText(change)];
  if (from === null || from.weight === to.weight) return { status: text, cause };
  const weights = `weight ${from.weight ?? WEIGHTS.usual} → ${to.weight ?? WEIGHTS.usual}`;
  return { status: text === "weight changed" ? weights : `${text}, ${weights}`, cause };
}

/** For example, "healthy, weight 1 → 0.2" or "stopped: the container exited with status 0". */
export function changeTextWithWeights(change: Pick<HistoryChange, "from" | "to">): string {
  return statusText(describeChange(change));
}

/** Joins the histories of several regions, and keeps the newest `limit` changes. */
export function mergeHistories(parts: readonly History[], limit: number): History {
  const changes = parts.flatMap((part) => part.changes).sort((a, b) => (a.at > b.at ? -1 : Number(a.at < b.at)));
  return {
    changes: changes.slice(0, limit),
    regions: parts.flatMap((part) => part.regions),
    missing: parts.flatMap((part) => part.missing),
    more: changes.length > limit || parts.some(({ more }) => more),
  };
}
