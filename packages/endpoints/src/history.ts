/**
 * Types and helper functions for the change history of an app's machines. Each region records its own history, and a
 * router merges those of several regions. Times are ISO 8601 in UTC, so they sort as text.
 */
import { WEIGHTS } from "./labels.js";

export interface MachineState {
  readonly state: string;
  readonly worker: string;
  readonly address: string;
  /** Only changes have a weight. It is absent if it is 1, or if version 0.5.0 or earlier recorded the change. */
  readonly weight?: number | undefined;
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
  return from?.state === to.state ? "moved" : to.state || "added";
}

/** Describes the change for people. It avoids the JSON's word `moved`, which could be confused with `patina move`. */
export function changeText({ from, to }: Pick<HistoryChange, "from" | "to">): string {
  if (to === null) return "deleted";
  if (from?.state !== to.state) return changeBetween(from, to);
  if (from.address !== to.address) return "address changed";
  return from.worker === to.worker ? "weight changed" : "worker changed";
}

/** Like `changeText`, but with the values of a changed weight, as in "started, weight 1 → 0.2". */
export function changeTextWithWeights(change: Pick<HistoryChange, "from" | "to">): string {
  const { from, to } = change;
  const text = changeText(change);
  if (from === null || to === null || from.weight === to.weight) return text;
  const weights = `weight ${from.weight ?? WEIGHTS.usual} → ${to.weight ?? WEIGHTS.usual}`;
  return text === "weight changed" ? weights : `${text}, ${weights}`;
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
