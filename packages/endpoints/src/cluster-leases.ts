/**
 * Tracks the leases of Kubernetes registrars, the processes that write a row for each pod of a Kubernetes cluster. A
 * registrar keeps renewing its lease at an agent to show that its rows are up to date. Pod rows have no worker, so any
 * agent can change them, and the lease moves to whichever agent the registrar calls.
 *
 * Pods keep running without their registrar and their API server. When the renewals stop, the lease is therefore only
 * flagged at first, and expires much later.
 */
import { LEASE_TICKS, type RegistrarReport, type RegistrarState, reportIn } from "./registrar-leases.js";

/**
 * Takes the place of the worker name in a Kubernetes lease. The lease's `boot` field names the worker whose agent holds
 * it.
 */
export const NO_WORKER = "";

/**
 * How long pods keep their last known state after their lease is flagged. This covers the replacement of a dead node's
 * pods, and most upgrades of a control plane.
 */
export const POD_GRACE_MINUTES = 15;

const SOURCE_PREFIX = "k8s:";
const NAME = /^[a-z0-9][a-z0-9.-]{0,62}$/;
const NAMESPACE = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

/**
 * Returns the source (the name of the lease) for a Kubernetes cluster, or undefined if either name is invalid. A
 * registrar that watches one namespace has its own lease, which covers only that namespace's rows.
 */
export function sourceOfCluster(cluster: string, namespace?: string): string | undefined {
  if (!NAME.test(cluster)) return undefined;
  if (namespace === undefined) return SOURCE_PREFIX + cluster;
  return NAMESPACE.test(namespace) ? `${SOURCE_PREFIX}${cluster}:${namespace}` : undefined;
}

/** Returns the Kubernetes cluster that a source names, or undefined for a worker's source such as `docker`. */
export function clusterOfSource(source: string): string | undefined {
  const [cluster = "", namespace] = source.slice(SOURCE_PREFIX.length).split(":");
  // Rebuilding the source checks its prefix and both names.
  return sourceOfCluster(cluster, namespace) === source ? cluster : undefined;
}

/** The prefix that the ids of all of a registrar's rows share. */
export function rowPrefix(worker: string, source: string): string {
  return worker === NO_WORKER ? `${source.replaceAll(":", "/")}/` : `${worker}/${source}/`;
}

/**
 * Returns the prefixes of those `ids` that a `silent` registrar covers and no `running` registrar does. Registrars are
 * given by their row prefixes. The leases of a cluster and of its namespaces overlap after `--namespace` was added or
 * dropped, and one running registrar is enough for a row.
 */
export function silentPrefixes(
  silent: readonly string[],
  running: readonly string[],
  ids: readonly string[],
): string[] {
  const found = silent.flatMap((prefix) => {
    const uncovered = ids.filter(
      (id) => id.startsWith(prefix) && !running.some((runningPrefix) => id.startsWith(runningPrefix)),
    );
    if (!running.some((runningPrefix) => runningPrefix.startsWith(prefix))) return uncovered.length > 0 ? prefix : [];
    // Some namespaces of this cluster have a running registrar, so list the other namespaces individually.
    return uncovered.map((id) => id.slice(0, id.indexOf("/", prefix.length) + 1) || id);
  });
  return [...new Set(found)];
}

/** Whether the lease has expired or is flagged as not renewed. A flagged lease's rows stay healthy until it expires. */
export function isSilent({ isLapsed, report }: RegistrarState): boolean {
  return isLapsed || reportIn(report).silentSinceMs !== undefined;
}

/** What this agent knows about the agents that can hold a lease. */
export interface Holders {
  /** Whether this worker's agent is reachable. */
  readonly isUp: (worker: string) => boolean;
  /** Whether this agent is the coordinator, which expires the leases held by unreachable agents. */
  readonly isCoordinator: () => boolean;
}

export class ClusterLeases {
  readonly #self: string;
  /** For each source, the number of ticks since its last renewal here, or since its holder was last reachable. */
  readonly #quiet = new Map<string, { readonly holder: string; readonly ticks: number }>();

  /** `self` is this agent's worker. */
  constructor(self: string) {
    this.#self = self;
  }

  /**
   * Notes a renewal, and returns the state to write, if it has changed. Only a renewal moves a lease to another agent,
   * so the former holder never takes it back by itself.
   */
  renew(source: string, report: RegistrarReport, stored: readonly RegistrarState[]): RegistrarState[] {
    this.#quiet.delete(source);
    const renewed = { source, isLapsed: false, boot: this.#self, report: JSON.stringify(report) };
    const previous = stored.find((it) => it.source === source);
    const isUnchanged =
      previous?.isLapsed === false && previous.boot === renewed.boot && previous.report === renewed.report;
    return isUnchanged ? [] : [renewed];
  }

  /** Counts the time without renewals. Call it every second. */
  tick(stored: readonly RegistrarState[], { isUp }: Holders): void {
    const before = new Map(this.#quiet);
    this.#quiet.clear();
    for (const { source, isLapsed, boot: holder } of stored) {
      // A lease that another reachable agent holds is timed by that agent.
      if (isLapsed || (holder !== this.#self && isUp(holder))) continue;
      const last = before.get(source);
      this.#quiet.set(source, { holder, ticks: last?.holder === holder ? last.ticks + 1 : 1 });
    }
  }

  /** Returns the new states of the leases that this agent has to flag or to expire. */
  due(stored: readonly RegistrarState[], { isCoordinator }: Holders, wallMs: number): RegistrarState[] {
    return stored.flatMap((state) => {
      const quiet = this.#quiet.get(state.source);
      const isOverdue = !state.isLapsed && quiet?.holder === state.boot && quiet.ticks > LEASE_TICKS;
      // An overdue lease is handled by its holder or, if the holder is unreachable, by the coordinator.
      if (!isOverdue || !(state.boot === this.#self || isCoordinator())) return [];
      const report = reportIn(state.report);
      if (report.silentSinceMs === undefined)
        return [{ ...state, report: JSON.stringify({ ...report, silentSinceMs: wallMs }) }];
      // The flag's timestamp survives restarts and moves of the lease. The ticks limit the wait in case a clock that
      // was ahead wrote that timestamp.
      const silentSeconds = Math.max((wallMs - report.silentSinceMs) / 1000, quiet.ticks - LEASE_TICKS);
      return silentSeconds > POD_GRACE_MINUTES * 60 ? [{ ...state, isLapsed: true }] : [];
    });
  }
}
