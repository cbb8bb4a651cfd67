/**
 * Keeps a worker's rows equal to its containers and services, runs their health checks, and renews the lease for those rows at the
 * worker's agent. It is a client of the agent's API, and must not open the database. It must not delete rows because their source
 * cannot be read.
 *
 *   containers/   Docker and Podman
 *   files/        a directory of service files
 *   consul/       services that register themselves
 *   follow/       the services of a real Consul's agent
 *   compare/      where Consul's catalog differs from Patina's
 *   checks/       the health checks of the first three
 *   kubernetes/   the pods of a cluster, whose rows have no worker
 */
export { waitForAgent } from "./agent-wait.js";
export { assertMayRead, compareCatalogs, type Compared, datacentersOf } from "./compare/catalogs.js";
export { isNamedBy } from "./compare/differences.js";
export { ConsulApi } from "./follow/consul-api.js";
export { keepClusterRegistered, leaveCluster } from "./registering-cluster.js";
export { keepRegistered, leave, type Worker } from "./registering.js";
