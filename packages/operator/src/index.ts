/**
 * This package lets the operator's commands work with a running fleet. It finds reachable agents, supplies the user's
 * credentials, compares replicas, and moves machines between workers. It works through the agents' HTTP API, and must
 * not depend on the files on an agent's host.
 */
export { type Answering, answeringFor, findFleetAgent, knowingAll } from "./answering.js";
export { authoritiesOfCaller, callerName, certificateFor, learnApi, useCaller, useOnlySockets } from "./caller.js";
export {
  type AgentDigest,
  checkIndex,
  digestsOf,
  type IndexCheck,
  isEqual,
  isIndexCorrect,
  lastingIndexErrors,
  regionOfEntry,
  waitUntil,
  waitUntilConsistent,
} from "./consistency.js";
export { agentsUnlikeMost, type Differences, lastingDifferences } from "./differences.js";
export { findAgent, findRegionAgent, findRouter, isDenied, isUnreachable, noteEntrance } from "./find-agent.js";
export {
  agentsOf,
  agentsOfCluster,
  DEFAULT_DIR,
  entranceOf,
  entrancesOf,
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  hasLocalFleet,
  isLocalSocket,
  noFleetAt,
  outOfReach,
  readFleet,
  routersOf,
} from "./fleet-file.js";
export { mapLimited } from "./map-limited.js";
export { moveMachine, moveMachines, REGISTERED } from "./move-machine.js";
export { lastingOpenMoves, type MovesFound, settleMoves } from "./open-moves.js";
export { lastingFindings } from "./repeated-check.js";
export { isSameStore } from "./store-url.js";
