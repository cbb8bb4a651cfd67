/**
 * This package lets the operator's commands work with a running fleet. It finds reachable agents, supplies the user's
 * credentials, compares replicas, and moves machines between workers. It works through the agents' HTTP API, and must
 * not depend on the files on an agent's host.
 */
export { type QueryTargets, bestQueryTargets, findFleetAgent, wholeFleetTargets } from "./query-targets.ts";
export {
  authoritiesOfCaller,
  callerName,
  certificateFor,
  isDefaultTokenOf,
  nameClusterOfDefaultToken,
  useCaller,
  useOnlySockets,
  wouldUseDefaultToken,
} from "./caller.ts";
export { clusterOfUrl, rememberClusterOfUrl, rememberPeersOf, upgradeToHttps } from "./agent-urls.ts";
export { type AgentDigest, digestsOf, doAllDigestsMatch, waitUntil, waitUntilConsistent } from "./consistency.ts";
export { type Disconnection, persistentDisconnections } from "./contact-check.ts";
export { checkIndex, type IndexCheck, isIndexCorrect, persistentIndexErrors, regionOfEntry } from "./index-check.ts";
export { agentsDifferingFromMajority, type Differences, persistentDifferences } from "./differences.ts";
export {
  findAgent,
  findRegionAgent,
  findRouter,
  hasAppliedDrain,
  isDenied,
  isUnreachable,
  rankByFitness,
  rememberEntryAgent,
} from "./find-agent.ts";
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
} from "./fleet-file.ts";
export { latestHeartbeats } from "./heartbeats.ts";
export { mapLimited } from "./map-limited.ts";
export { moveMachine, moveMachines } from "./move-machine.ts";
export { REGISTRAR_ROW_ID } from "./move-checks.ts";
export { persistentOpenMoves, type MovesFound, settleMoves } from "./open-moves.ts";
export { persistentFindings } from "./repeated-check.ts";
export { isSameStore, placeOfStore } from "./store-url.ts";
