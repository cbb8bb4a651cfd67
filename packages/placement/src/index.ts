/**
 * This package works out where an app runs, by the rules that workers and routers share. It plans which regions to ask,
 * merges their responses, and builds each client's endpoint list. It must not contact a region or read a clock: its
 * callers pass in the responses and the time.
 */
export { defaultRouterConfig, REGION_NAME, type RouterConfig } from "./config.ts";
export { Fib, type PlacementClass, type Route } from "./fib.ts";
export { gradeOf, gradesOf, type RegionState } from "./grade.ts";
export { correctionsOf, lacksHealthyMachine, mergeRegions, needsFallback, withAtMostMachines } from "./merge.ts";
export type { Correction, InstanceRow, PlacedRegion, Placement, RegionAnswer } from "./placement.ts";
export { asLastKnown, asLocalIf, listsMachines, placementOf, UNKNOWN_REGION, UNWANTED_REGION } from "./placement.ts";
export { AS_MINORITY, type Location, type Near, nearestFirst, rttRank } from "./near.ts";
export type { PlannedRequest, Missing, Plan, ResolveOptions, RouterView, Token } from "./lookup-plan.ts";
export { isMapMissingAppsOf, planResolve } from "./plan.ts";
export { appNamed, AppNames, joinSpellings, relatedNames, type Spellings } from "./app-names.ts";
export { type CallerList, callerList, machineShares, placementResponse, withEndpoints } from "./caller-list.ts";
export type { KnownApp, KnownRegions, EndpointSelection, TooOld, Viewpoint } from "./caller-question.ts";
export { regionsInScope } from "./caller-scope.ts";
export { Publishers } from "./publishers.ts";
export { type Feature, FEATURES, NOTHING_OFF, whySwitchedOff, type Switches, SWITCHES_MAX } from "./switches.ts";
