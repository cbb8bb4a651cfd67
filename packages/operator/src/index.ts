/**
 * This package lets the operator's commands work with a running fleet. It finds reachable agents, supplies the user's
 * credentials, compares replicas, and moves machines between workers. It works through the agents' HTTP API, and must
 * not depend on the files on an agent's host.
 */
export { type QueryTargets, bestQueryTargets, findFleetAgent, wholeFleetTargets } from "./query-targets.js";
export {
  authoritiesOfCaller,
  callerName,
  certificateFor,
  limitDefaultToken,
  useCaller,
  useOnlySockets,
  wouldUseDefaultToken,
} from "./caller.js";
export { clusterOfUrl, rememberClusterOfUrl, rememberPeersOf, upgradeToHttps } from "./agent-urls.js";
export { type AgentDigest, digestsOf, doAllDigestsMatch, waitUntil, waitUntilConsistent } from "./consistency.js";
export { type Disconnection, persistentDisconnections } from "./contact-check.js";
export { checkIndex, type IndexCheck, isIndexCorrect, persistentIndexErrors, regionOfEntry } from "./index-check.js";
export { agentsDifferingFromMajority, type Differences, persistentDifferences } from "./differences.js";
export {
  findAgent,
  findRegionAgent,
  findRouter,
  hasAppliedDrain,
  isDenied,
  isUnreachable,
  rankByFitness,
  rememberEntryAgent,
} from "./find-agent.js";
export {
  agentsOf,
  agentsOfCluster,
  DEFAULT_DIR,
  entryAgentOf,
  entryAgentsOf,
  type Fleet,
  type FleetAgent,
  GLOBAL_CLUSTER,
  hasLocalFleet,
  isLocalSocket,
  noFleetAt,
  outOfReach,
  readFleet,
  routersOf,
  type OwnStore,
  withOnlyClusters,
} from "./fleet-file.js";
export { latestHeartbeats } from "./heartbeats.js";
export { mapLimited } from "./map-limited.js";
export { moveMachine, moveMachines } from "./move-machine.js";
export { REGISTRAR_ROW_ID } from "./move-checks.js";
export { persistentOpenMoves, type MovesFound, settleMoves } from "./open-moves.js";
export { persistentFindings } from "./repeated-check.js";
export { isSameStore, placeOfStore } from "./store-url.js";
