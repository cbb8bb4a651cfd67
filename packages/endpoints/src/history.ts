/** The history of an app's machines, as regions record it and routers merge it. Times are ISO 8601 in UTC, so they sort as text. */

export interface MachineState {
  readonly state: string;
  readonly worker: string;
  readonly address: string;
}

export interface HistoryChange {
  /** By the clock of the agent that wrote the row. */
  readonly at: string;
  readonly region: string;
  readonly id: string;
  /** The new state, `moved` or `removed`. */
  readonly change: string;
  /** Null before the machine existed, and after it. */
  readonly from: MachineState | null;
  readonly to: MachineState | null;
}

/** What the answering agent of a region has seen. */
export interface HistoryCoverage {
  readonly region: string;
  readonly complete_since: string;
  /** Times in which it did not run. It knows only the last change of each machine from them. */
  readonly gaps: readonly { readonly from: string; readonly to: string }[];
}

export interface HistoryEnd {
  readonly regions: readonly HistoryCoverage[];
  readonly missing: readonly { readonly region: string; readonly reason: string }[];
  /** The limit has cut the list off. */
  readonly more: boolean;
}

export interface History extends HistoryEnd {
  /** The newest first. */
  readonly changes: readonly HistoryChange[];
}

export interface PastMachines extends HistoryEnd {
  readonly at: string;
  /** False if a region is missing, had a gap at that time, or has more machines. */
  readonly complete: boolean;
  readonly machines: readonly (MachineState & { readonly region: string; readonly id: string })[];
}

export function changeBetween(from: MachineState | null, to: MachineState | null): string {
  if (to === null) return "removed";
  return from?.state === to.state ? "moved" : to.state || "added";
}

/** The change in words for people. The JSON says `moved` for a new address, but that is also what `patina move` does to a machine. */
export function changeText({ from, to }: Pick<HistoryChange, "from" | "to">): string {
  if (to === null) return "deleted";
  if (from?.state !== to.state) return changeBetween(from, to);
  return from.address === to.address ? "worker changed" : "address changed";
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
