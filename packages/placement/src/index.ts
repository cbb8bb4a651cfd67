/**
 * This package works out where an app runs. It holds a router's map of apps to regions, decides which rows the global
 * index accepts, plans which regions to ask, merges their responses, and builds each client's endpoint list. It must
 * not contact a region or read a clock: the `view` package passes in the responses and the time.
 */
export { defaultRouterConfig, type RouterConfig } from "./config.js";
export { defaultAdmissionConfig, Admission, type Publication, type Refusal } from "./admission/admission.js";
export {
  heartbeatWrite,
  INDEX_TABLES,
  lastHeartbeat,
  placementWrites,
  type PublishedRow,
  type RegionHeartbeat,
} from "./admission/index-writes.js";
export { Fib, type PlacementClass, type Route } from "./fib.js";
export { gradeOf, gradesOf, type RegionState } from "./grade.js";
export { correctionsOf, hasAllMachineData, mergeRegions, needsFallback } from "./merge.js";
export type { Correction, InstanceRow, PlacedRegion, Placement, RegionAnswer } from "./placement.js";
export { withAtMostMachines } from "./region-contribution.js";
export type {
  PageEnd,
  PlacementsPage,
  RibRows,
  StoredPlacement,
  StoredRegion,
  ApplyJournal,
} from "./rib/rib-options.js";
export { Rib } from "./rib/rib.js";
export { suspectsIn } from "./rib/row-state.js";
export { Quarantine, type QuarantinedRow } from "./rib/quarantine.js";
export { REGION_NAME } from "./rib/rows.js";
export { type Feature, FEATURES, NOTHING_OFF, type Switches, SWITCHES_MAX } from "./rib/switches.js";
export { AS_MINORITY, type Location, type Near, nearestFirst, rttRank } from "./near.js";
export type { PlannedRequest, Missing, Plan, ResolveOptions, RouterView, Token } from "./lookup-plan.js";
export { isMapMissingAppsOf, planResolve } from "./plan.js";
export { appNamed, AppNames, joinSpellings, relatedNames, type Spellings } from "./app-names.js";
export { type CallerList, callerList, machineShares, mergeAnswers, withEndpoints } from "./caller-list.js";
export type { KnownApp, EndpointSelection, TooOld, Viewpoint } from "./caller-question.js";
export { Publishers } from "./publishers.js";
