/**
 * A running fleet as its operator reaches it: its agents, the caller's credentials, comparisons of copies, and moves. It works
 * through the agents' API, and must not need the files of a host.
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
