/**
 * `patina register --kubernetes` registers a cluster's pods as machines, and keeps renewing a lease, much like a TTL
 * check in Consul. This file builds the database writes for such leases. A lease's name (`source`) is `k8s:prod` for a
 * cluster, or `k8s:prod:web` for one namespace. Leases are stored by worker, but these can move between agents, so they
 * are stored under `NO_WORKER`.
 */
import { AppError, type RowWrite } from "@patina/base";
import { type KubernetesLeases, NO_WORKER, type RegistrarReport } from "@patina/endpoints";
import type { HostAgent } from "../machines/host-agent.js";

/** The most Kubernetes leases in a region. They are limited because every agent reads them all each second. */
const CLUSTERS_MAX = 256;

/** Renews the lease in memory, and returns the writes that this requires, if any. */
export function renewKubernetesLease(
  { database }: HostAgent,
  leases: KubernetesLeases,
  source: string,
  report: RegistrarReport,
): RowWrite[] {
  const leaseTable = database.registrars;
  const stored = leaseTable.of(NO_WORKER);
  if (stored.length >= CLUSTERS_MAX && !stored.some((it) => it.source === source))
    throw new AppError("too-many", `this region has the registrars of ${CLUSTERS_MAX} clusters or namespaces`, {
      hint: "Remove one with `patina register --kubernetes NAME --leave`.",
    });
  return leases.renew(source, report, stored).map((state) => leaseTable.buildWrite(NO_WORKER, state));
}

/** A whole cluster's machines include those of its namespaces, so this deletes the namespaces' leases too. */
export function kubernetesLeaseDeletions(leaseTable: HostAgent["database"]["registrars"], source: string): RowWrite[] {
  const namespaceLeases = leaseTable.of(NO_WORKER).filter((it) => it.source.startsWith(`${source}:`));
  return [source, ...namespaceLeases.map((it) => it.source)].map((each) => leaseTable.buildDeletion(NO_WORKER, each));
}
