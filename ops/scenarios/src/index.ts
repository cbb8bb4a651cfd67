/** Clusters of real agents, which the benchmarks also use. */
export { Cluster, type Places } from "./real/cluster/cluster.js";
export type { Member } from "./real/cluster/member.js";
export { waitUntil } from "./real/cluster/wait-until.js";
export { isFakeTimeInstalled, WrongClock } from "./real/sandbox/wrong-clock.js";
