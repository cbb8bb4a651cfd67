/** Simulates whole clusters in virtual time from a seed, with the production classes. */
export { runSeed, type RunOptions, type SeedResult } from "./run/run-seed.js";
export type { WrapStore } from "./machine/process.js";
export {
  MembershipCluster,
  MEMBERSHIP_CLUSTER,
  addressOfNode,
  type MembershipClusterOptions,
  nodeIdOf,
  type Observation,
} from "./membership/membership-cluster.js";
export {
  countFalseDeaths,
  type Detection,
  measureDetection,
  measureMassRestart,
  ROUGH_CONDITIONS,
  type Stalls,
} from "./membership/detection.js";
export { PERFECT_NETWORK, type NetworkConditions, type Plan } from "./plan/plan.js";
