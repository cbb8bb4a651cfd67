/**
 * The stored form of a registrar's lease. A registrar is a process that writes and health-checks machine rows. It keeps
 * renewing a lease at an agent, with a report of its failed checks. If the lease expires ("lapses"), its machines
 * become unhealthy.
 */

/**
 * The length of a lease. It counts the agent's one-second ticks rather than clock time, so that an agent that was
 * paused does not expire a lease whose renewals it has not read yet.
 */
export const LEASE_TICKS = 10;

/** A registrar's lease, as it is replicated within the region. */
export interface RegistrarState {
  /** The lease's name, such as `docker`. */
  readonly source: string;
  readonly isLapsed: boolean;
  /** The boot id of the worker's operating system, or empty if the system has none. */
  readonly boot: string;
  /** A `RegistrarReport` as JSON. */
  readonly report: string;
}

export interface RegistrarReport {
  /** Why each failing machine was stopped, by row id. */
  readonly failing: Readonly<Record<string, string>>;
  readonly problems: readonly string[];
  /**
   * When an agent found that a Kubernetes registrar had stopped renewing, in Unix ms. Agents of 0.2.0 ignore this
   * field, so they also keep listing the pods.
   */
  readonly silentSinceMs?: number;
}

/** Parses `RegistrarState.report`, which is empty if the registrar has sent none. */
export function parseRegistrarReport(text: string): RegistrarReport {
  return { failing: {}, problems: [], ...(JSON.parse(text || "{}") as Partial<RegistrarReport>) };
}

/** Whether writing `state` would leave the stored lease as it is. */
export function isAlreadyStored(state: RegistrarState, stored: RegistrarState | undefined): boolean {
  if (stored === undefined) return false;
  return stored.isLapsed === state.isLapsed && stored.boot === state.boot && stored.report === state.report;
}
