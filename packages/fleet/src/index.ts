/** A running fleet as its operator reaches it: its agents, the caller's credentials, comparisons of copies, and moves. */
export { certificateFor, learnApi, useCaller } from "./caller.js";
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
export { findAgent, findRegionAgent, findRouter, isDenied, isUnreachable } from "./find-agent.js";
export {
  agentsOf,
  agentsOfCluster,
  DEFAULT_DIR,
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  hasLocalFleet,
  readFleet,
} from "./fleet-file.js";
export { mapLimited } from "./map-limited.js";
export { moveMachine } from "./move-machine.js";
export { lastingOpenMoves, type MovesFound, settleMoves } from "./open-moves.js";
