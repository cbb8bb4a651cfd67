/** Simulates whole clusters in virtual time from a seed, with the production classes. */
export { runSeed } from "./run/run-seed.js";
export { MembershipCluster, MEMBERSHIP_CLUSTER, addressOfNode, nodeIdOf } from "./membership/membership-cluster.js";
export { countFalseDeaths, measureMassRestart, ROUGH_CONDITIONS } from "./membership/detection.js";
export { PERFECT_NETWORK, type Plan } from "./plan/plan.js";
