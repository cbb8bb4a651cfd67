/**
 * Assesses the health of a fleet. Given the facts that an observer has gathered, `judgeFleet` returns the findings
 * (problems, warnings and notes) with their remedies, including the apps that are unhealthy. `patina status`, the
 * dashboard and the metrics all use this package, so they apply the same rules. It must not contact an agent or print
 * anything.
 */
export { adviceOf, clusterFlag, remedyIn, shellWord } from "./advice.js";
export { REGION_WIDE } from "./agent-findings.js";
export { causeText } from "./app-findings.js";
export { APP_STATES, type AppPlace, type AppState, appStateOf, AppTally, tallyOf } from "./app-states.js";
export { isOfBackup } from "./causes.js";
export { findingsOfCluster, pendingText } from "./conditions.js";
export {
  byUrgency,
  changedText,
  EMPTIED_SHOWN_MS,
  type EmptiedIn,
  emptiedInFleet,
  explainCommand,
  summariseEmptied,
  uncheckedText,
  whereEmptied,
} from "./emptied.js";
export {
  type AgentFacts,
  type ClusterFacts,
  type EmptiedApp,
  type EmptiedApps,
  type FleetFacts,
  GLOBAL,
  type ImpairedApp,
  type UnhealthyApps,
} from "./facts.js";
export { APPS, type Finding, nextStepOf, runbookIn, flattenFindings, workerOf } from "./finding.js";
export {
  failingText,
  healthyText,
  IMPAIRED_APPS_MAX,
  isMostlyFailing,
  needsFailingNote,
  summariseMostlyFailing,
} from "./impaired.js";
export { findingsForPeople, judgeFleet } from "./judge.js";
export { ALERTED_SEVERITIES, type FindingName, KINDS, SEVERITIES, type Severity, severityOf } from "./kinds.js";
export { agentsBeforeLocalApps, localAppFindings, localAppsCommand } from "./local-app-findings.js";
export { FIRST_WITH_LOCAL_APPS, isAtLeast, isSupported } from "./releases.js";
export { factsOfFleet, factsOfRegion, factsOfReport, reportedIn } from "./reports.js";
export { routerHostsAmong } from "./router-placement.js";
export { trafficOfHost, type WorkerTraffic } from "./traffic.js";
export { ago, backlogText, count, duration, number, abbreviatedList, shortList, whoText } from "./words.js";
