/** Puts the parts together for a Kubernetes cluster. Its rows have no worker, so any agent of the region can take them. */
import { NO_WORKER } from "@patina/endpoints";
import { Health } from "./checks/health.js";
import { TtlReports } from "./checks/ttl-reports.js";
import type { ApiPlace } from "./kubernetes/api-server.js";
import { Cluster } from "./kubernetes/cluster.js";
import { Lease } from "./lease.js";
import { OwnRows } from "./own-rows.js";
import { leaveSource, type Worker } from "./registering.js";
import { Registrar } from "./registrar.js";

export interface ClusterParts extends Omit<Worker, "self"> {
  /** From `sourceOfCluster`. */
  readonly source: string;
}

/** Runs until `stop`. */
export async function keepClusterRegistered(parts: ClusterParts, place: ApiPlace, stop: AbortSignal): Promise<void> {
  const { client, source, stateDir, say } = parts;
  const cluster = new Cluster(place, say);
  // Kubernetes runs the checks, so none runs here, and no file is written.
  const reports = new TtlReports({ dir: stateDir, worker: source }, say);
  const registrar = new Registrar({
    name: "kubernetes",
    source: cluster,
    rows: new OwnRows(client, NO_WORKER, source),
    lease: new Lease(client, source),
    health: new Health({ host: "", earlier: new Map(), reports }),
    earlier: new Map(),
    host: "",
    isOnlyPassing: false,
    say,
  });
  await Promise.all([registrar.run(stop), cluster.watch(registrar.wake, stop)]);
}

/** Removes the cluster's rows and its lease. */
export async function leaveCluster(parts: ClusterParts): Promise<void> {
  await leaveSource(parts, NO_WORKER, parts.source);
}
