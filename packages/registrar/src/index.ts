/**
 * The registrar, which `patina register` runs. It keeps one row in the `machines` table for each of a worker's
 * containers and services, runs their health checks, and renews a lease at the worker's agent to show that the rows are
 * current. It is a client of the agent's API, and must not open the database. It must never delete rows just because
 * their source cannot be read.
 *
 *   containers/   finds services in Docker and Podman
 *   files/        reads a directory of service files
 *   consul/       lets services register themselves through Consul's API
 *   checks/       runs the health checks for those three sources
 *   follow/       mirrors the services of a real Consul agent
 *   compare/      finds the differences between Consul's catalog and Patina's
 *   kubernetes/   registers the pods of a cluster, whose rows have no worker
 */
export { waitForAgent } from "./agent-wait.ts";
export { assertMayRead, compareCatalogs, type Compared, datacentersOf } from "./compare/catalogs.ts";
export { isNamedBy } from "./compare/differences.ts";
export { ConsulApi } from "./follow/consul-api.ts";
export { keepClusterRegistered, leaveCluster } from "./registering-cluster.ts";
export { keepRegistered, leave } from "./registering.ts";
export type { Worker } from "./open-sources.ts";
