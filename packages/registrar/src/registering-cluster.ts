/**
 * The entry points of `patina register --kubernetes`, which keeps one row for each pod of a cluster's labelled
 * Services. This file connects the Kubernetes source to the same `Registrar` that workers use. The rows belong to no
 * worker, so they can be written through any agent of the region.
 */
import { AppError } from "@patina/base";
import { clusterOfSource, NO_WORKER, rowPrefix } from "@patina/endpoints";
import { HealthChecks } from "./checks/health.ts";
import { TtlReports } from "./checks/ttl-reports.ts";
import type { ApiServerOptions } from "./kubernetes/api-server.ts";
import { Cluster } from "./kubernetes/cluster.ts";
import { OriginError, assertNoOtherClusterRows } from "./kubernetes/origin.ts";
import { Lease } from "./lease.ts";
import type { Worker } from "./open-sources.ts";
import { OwnRows } from "./own-rows.ts";
import { leaveSource } from "./registering.ts";
import { Registrar } from "./registrar.ts";
import type { WorkerLocation } from "./worker-address.ts";

/** A placeholder for the worker's address, which is never needed, because each pod has its own. */
const UNUSED_ADDRESS: WorkerLocation = { host: "", resolved: [], inner: [] };

export interface ClusterParts extends Omit<Worker, "self" | "isHostFixed"> {
  /** The name of the rows' source, from `sourceOfCluster`. It includes the namespace if only one is watched. */
  readonly source: string;
}

/** Runs until `stop`. Throws `name-taken` if another Kubernetes cluster has rows under this name. */
export async function keepClusterRegistered(
  parts: ClusterParts,
  apiServer: ApiServerOptions,
  stop: AbortSignal,
): Promise<void> {
  const { client, source: sourceName, stateDir, say } = parts;
  const cluster = new Cluster(apiServer, say);
  // `Registrar` requires the health check components, but Kubernetes runs the checks, so they stay idle and write no
  // file.
  const reports = new TtlReports({ dir: stateDir, worker: sourceName }, say);
  const idleHealthChecks = new HealthChecks({ worker: UNUSED_ADDRESS, earlier: new Map(), reports });
  // Two Kubernetes clusters that are given the same name by mistake would delete each other's rows. Each row therefore
  // records its cluster's CA (`origin`), and this check throws an `OriginError` if it finds rows with another CA.
  const rows = new OwnRows(client, NO_WORKER, sourceName, async (columns) => {
    const clusterName = clusterOfSource(sourceName) ?? "";
    return assertNoOtherClusterRows(client, clusterName, cluster.origin, columns);
  });
  const registrar = new Registrar({
    name: "kubernetes",
    source: cluster,
    rows,
    lease: new Lease(client, sourceName), // The heartbeat that tells the agents that the rows are current.
    health: idleHealthChecks,
    earlier: new Map(), // No state is carried over from the rows of an earlier run.
    worker: UNUSED_ADDRESS,
    isOnlyPassing: false,
    isFatal: (thrown) => thrown instanceof OriginError,
    say,
  });
  await Promise.all([registrar.run(stop), cluster.watch(registrar.wake, stop)]);
}

/** Removes the rows and leases of the cluster or namespace, whichever Kubernetes cluster they came from. */
export async function leaveCluster(parts: ClusterParts): Promise<void> {
  const { client, source } = parts;
  const { rows } = await new OwnRows(client, NO_WORKER, source).read();
  // End the lease even if there are no rows, because it still counts towards the region's limit.
  await leaveSource(parts, NO_WORKER, source);
  if (rows.size === 0)
    throw new AppError("row-absent", `no row begins with ${rowPrefix(NO_WORKER, source)}, so none was deleted`, {
      hint: `Check the name: patina query --region REGION "SELECT id FROM machines WHERE id LIKE 'k8s/%'"`,
    });
}
