/**
 * Assesses the health of a fleet. Given the facts that an observer has gathered, `judgeFleet` returns the findings
 * (problems, warnings and notes) with their remedies, including the apps that are unhealthy. `patina status`, the
 * dashboard and the metrics all use this package, so they apply the same rules. It must not contact an agent or print
 * anything.
 */
export { adviceOf, clusterFlag, remedyIn, shellWord } from "./advice.ts";
export { REGION_WIDE } from "./agent-findings.ts";
export { causeText } from "./app-findings.ts";
export { APP_STATES, type AppPlace, type AppState, appStateOf, AppTally, tallyOf } from "./app-states.ts";
export { isOfBackup } from "./causes.ts";
export { findingsOfCluster, pendingText } from "./conditions.ts";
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
} from "./emptied.ts";
export {
  type AgentFacts,
  type ClusterFacts,
  type EmptiedApp,
  type EmptiedApps,
  type FleetFacts,
  GLOBAL,
  type ImpairedApp,
  type UnhealthyApps,
} from "./facts.ts";
export { APPS, type Finding, nextStepOf, runbookIn, flattenFindings, workerOf } from "./finding.ts";
export {
  failingText,
  healthyText,
  IMPAIRED_APPS_MAX,
  isMostlyFailing,
  needsFailingNote,
  summariseMostlyFailing,
} from "./impaired.ts";
export { findingsForPeople, judgeFleet } from "./judge.ts";
export { ALERTED_SEVERITIES, type FindingName, KINDS, SEVERITIES, type Severity, severityOf } from "./kinds.ts";
export { localAppFindings, localAppsCommand } from "./local-app-findings.ts";
export { isAtLeast, isSupported, OLDEST_SUPPORTED, runsOldRelease } from "./releases.ts";
export { missedAppsText } from "./missed-apps.ts";
export { factsOfFleet, factsOfRegion, factsOfReport, reportedIn } from "./reports.ts";
export { routerHostsAmong } from "./router-placement.ts";
export { trafficOfHost, type WorkerTraffic } from "./traffic.ts";
export { ago, backlogText, count, duration, number, abbreviatedList, shortList, whoText } from "./words.ts";
