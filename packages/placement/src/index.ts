/**
 * This package works out where an app runs, by the rules that workers and routers share. It plans which regions to ask,
 * merges their responses, and builds each client's endpoint list. It must not contact a region or read a clock: its
 * callers pass in the responses and the time.
 */
export { defaultRouterConfig, REGION_NAME, type RouterConfig } from "./config.js";
export { Fib, type PlacementClass, type Route } from "./fib.js";
export { gradeOf, gradesOf, type RegionState } from "./grade.js";
export { correctionsOf, lacksHealthyMachine, mergeRegions, needsFallback, withAtMostMachines } from "./merge.js";
export type { Correction, InstanceRow, PlacedRegion, Placement, RegionAnswer } from "./placement.js";
export { asLastKnown, asLocalIf, listsMachines, placementOf, UNKNOWN_REGION, UNWANTED_REGION } from "./placement.js";
export { AS_MINORITY, type Location, type Near, nearestFirst, rttRank } from "./near.js";
export type { PlannedRequest, Missing, Plan, ResolveOptions, RouterView, Token } from "./lookup-plan.js";
export { isMapMissingAppsOf, planResolve } from "./plan.js";
export { appNamed, AppNames, joinSpellings, relatedNames, type Spellings } from "./app-names.js";
export { type CallerList, callerList, machineShares, placementResponse, withEndpoints } from "./caller-list.js";
export type { KnownApp, EndpointSelection, TooOld, Viewpoint } from "./caller-question.js";
export { regionsInScope } from "./caller-scope.js";
export { Publishers } from "./publishers.js";
export { type Feature, FEATURES, NOTHING_OFF, whySwitchedOff, type Switches, SWITCHES_MAX } from "./switches.js";
