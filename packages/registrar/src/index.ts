/**
 * Keeps a worker's rows equal to its containers and services, runs their health checks, and vouches for the rows at the worker's agent.
 *
 *   containers/   Docker and Podman
 *   files/        a directory of service files
 *   consul/       services that register themselves
 *   checks/       the health checks of all three
 *   kubernetes/   the pods of a cluster, whose rows have no worker
 */
export { keepClusterRegistered, leaveCluster } from "./registering-cluster.js";
export { keepRegistered, leave, type Worker } from "./registering.js";
