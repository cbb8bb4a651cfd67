/**
 * Defines how leases are named and stored, and which rows they cover. A lease's name is called its _source_. The lease
 * covers the rows whose ids begin with a certain prefix:
 *
 *   registrar                          source          prefix
 *   Docker on the worker iad-1         docker          iad-1/docker/
 *   a user's scheduler on iad-1        jobs            iad-1/jobs/
 *   the Kubernetes cluster prod        k8s:prod        k8s/prod/
 *   only its namespace shop            k8s:prod:shop   k8s/prod/shop/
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
  /** Why each failing machine was stopped, by row id. A registrar appends the check's output, and 0.7.0 stored it. */
  readonly failing: Readonly<Record<string, string>>;
  /** In a stored report, the whole text of each failure that has an output. */
  readonly outputs?: Readonly<Record<string, string>>;
  readonly problems: readonly string[];
  /**
   * When an agent found that a Kubernetes registrar had stopped renewing, in Unix ms.
   */
  readonly silentSinceMs?: number;
}

/**
 * The lease names of a worker's own registrars. Do not reorder them: each position is a bit in messages between agents.
 */
export const WORKER_SOURCES: readonly string[] = ["docker", "file", "consul"];
export const LEASE_NAME_CHARS_MAX = 63;
/**
 * The limit per worker. Every agent of the region stores the leases, and compares the ids of that worker's machines
 * with the expired ones.
 */
export const SCHEDULER_LEASES_MAX = 16;
const SCHEDULER_NAME = new RegExp(`^[a-z0-9-]{1,${LEASE_NAME_CHARS_MAX}}$`);
const KUBERNETES = "k8s";

/** Takes the place of the worker name in a Kubernetes lease, because pod rows have no worker. */
export const NO_WORKER = "";
const CLUSTER_SOURCE_PREFIX = "k8s:";
const CLUSTER_NAME = /^[a-z0-9][a-z0-9.-]{0,62}$/;
const NAMESPACE = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/;

/** Parses `RegistrarState.report`, which is empty if the registrar has sent none. */
export function parseRegistrarReport(text: string): RegistrarReport {
  return { failing: {}, problems: [], ...(JSON.parse(text || "{}") as Partial<RegistrarReport>) };
}

/** Whether writing `state` would leave the stored lease as it is. */
export function isAlreadyStored(state: RegistrarState, stored: RegistrarState | undefined): boolean {
  if (stored === undefined) return false;
  return stored.isLapsed === state.isLapsed && stored.boot === state.boot && stored.report === state.report;
}

/**
 * Whether a scheduler may have this name, which must not be a built-in registrar's. A name has no slash, so the ids of
 * two leases of one worker never overlap.
 */
export function isSchedulerLease(source: string): boolean {
  return SCHEDULER_NAME.test(source) && source !== KUBERNETES && !WORKER_SOURCES.includes(source);
}

/** Whether a lease of this worker would cover ids that begin with `k8s/`, as the ids of Kubernetes pods do. */
export function couldCoverPods(worker: string): boolean {
  return `${worker}/`.startsWith(`${KUBERNETES}/`);
}

/**
 * Returns the source for a Kubernetes cluster, or undefined if either name is invalid. A registrar that watches one
 * namespace has its own lease, which covers only that namespace's rows.
 */
export function sourceOfCluster(cluster: string, namespace?: string): string | undefined {
  if (!CLUSTER_NAME.test(cluster)) return undefined;
  if (namespace === undefined) return CLUSTER_SOURCE_PREFIX + cluster;
  return NAMESPACE.test(namespace) ? `${CLUSTER_SOURCE_PREFIX}${cluster}:${namespace}` : undefined;
}

/** Returns the Kubernetes cluster that a source names, or undefined for a worker's source such as `docker`. */
export function clusterOfSource(source: string): string | undefined {
  const [cluster = "", namespace] = source.slice(CLUSTER_SOURCE_PREFIX.length).split(":");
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
export function prefixesWithoutLiveLease(
  silent: readonly string[],
  running: readonly string[],
  ids: readonly string[],
): string[] {
  const hasRunningRegistrar = (id: string): boolean => running.some((prefix) => id.startsWith(prefix));
  const prefixes = silent.flatMap((silentPrefix) => {
    const affectedIds = ids.filter((id) => id.startsWith(silentPrefix) && !hasRunningRegistrar(id));
    if (affectedIds.length === 0) return [];
    // If some namespaces of this cluster have a running registrar, list the other namespaces individually.
    const isPartlyRunning = running.some((prefix) => prefix.startsWith(silentPrefix));
    return isPartlyRunning ? affectedIds.map((id) => namespacePrefix(id, silentPrefix)) : silentPrefix;
  });
  return [...new Set(prefixes)];
}

/** Returns `k8s/prod/shop/` for the id `k8s/prod/shop/web-1` in the cluster `k8s/prod/`. */
function namespacePrefix(id: string, clusterPrefix: string): string {
  const slashIndex = id.indexOf("/", clusterPrefix.length);
  return slashIndex === -1 ? id : id.slice(0, slashIndex + 1);
}
