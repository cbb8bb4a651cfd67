/**
 * Names the leases of Kubernetes registrars, and works out which machine rows a lease covers. A registrar is a process
 * that writes machine rows, and its lease shows that it is still running. The lease's name is called its source, and it
 * covers the rows whose ids begin with a certain prefix:
 *
 *   registrar                          source          prefix
 *   Docker on the worker iad-1         docker          iad-1/docker/
 *   the Kubernetes cluster prod        k8s:prod        k8s/prod/
 *   only its namespace shop            k8s:prod:shop   k8s/prod/shop/
 */

/** Takes the place of the worker name in a Kubernetes lease, because pod rows have no worker. */
export const NO_WORKER = "";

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
