/** What routers tell the web page. Durations are ages, so that the browser's clock does not matter. */

/** `behind`: its agent runs and is not ready. `differs`: it has the same versions as the reporting agent, but other rows. */
export type WorkerState = "alive" | "suspect" | "behind" | "differs" | "stopped" | "dead";

export interface Notice {
  readonly worker: string;
  readonly text: string;
  /** It makes `patina status` fail. Missing from agents of an earlier release. */
  readonly isProblem?: boolean;
}

/** A cluster as one of its agents sees it. */
export interface ClusterReport {
  readonly by: string;
  readonly workers: Readonly<Partial<Record<WorkerState, number>>>;
  /** The first reasons and warnings of the members' `/readyz`. */
  readonly notices: readonly Notice[];
  /** Null without an object store; an age is null without such a checkpoint. */
  readonly checkpoints: { readonly ageMs: number | null; readonly provedAgeMs: number | null } | null;
  /** These two only on request. */
  readonly tiles?: readonly (readonly [name: string, state: WorkerState])[];
  /** Rows changed in each of the last seconds, the oldest first. */
  readonly changes?: readonly number[];
}

export interface RegionOverview {
  readonly region: string;
  readonly generation: number;
  readonly apps: number;
  readonly location: { readonly lat: number; readonly lon: number } | null;
  readonly grade: "fresh" | "stale" | "expired";
  /** Null for a region that may publish and never has. */
  readonly heardAgeMs: number | null;
  /** The last report, even if the region has fallen silent since. */
  readonly report: (ClusterReport & { readonly ageMs: number; readonly tookMs: number }) | null;
  /** Why the last request for a report failed. */
  readonly failure: string | null;
}

export interface FleetOverview {
  readonly apps: number;
  readonly regions: readonly RegionOverview[];
  readonly routers: ClusterReport;
}

export interface RestorePoint {
  readonly id: string;
  readonly atMs: number;
  readonly generation: number;
  readonly isBase: boolean;
  /** A test restore of it has succeeded. */
  readonly isProved: boolean;
}

export interface RestorePoints {
  /** By the object store's clock, like the points. */
  readonly nowMs: number;
  readonly total: number;
  /** A selection, the oldest first. */
  readonly points: readonly RestorePoint[];
  readonly lastDrill: { readonly tookMs: number; readonly bytes: number } | null;
}

export interface RestorePreview {
  readonly checkpoint: string;
  /** A base and the deltas after it. */
  readonly checkpoints: number;
  readonly bytes: number;
  readonly storedBytes: number;
  /** By table, the rows that were written since. Null while the region is down. */
  readonly beyond: Readonly<Record<string, number>> | null;
}
