/** Simulates whole clusters in virtual time from a seed, with the production classes. */
export { runSeed } from "./run/run-seed.ts";
export { MembershipCluster, MEMBERSHIP_CLUSTER, addressOfNode, nodeIdOf } from "./membership/membership-cluster.ts";
export { countFalseDeaths, measureMassRestart, ROUGH_CONDITIONS } from "./membership/detection.ts";
export { PERFECT_NETWORK, type Plan } from "./plan/plan.ts";
