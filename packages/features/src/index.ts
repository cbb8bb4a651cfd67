/**
 * Each folder here is one feature, with its configuration, routes, listener and tests. A tier imports its `feature.ts` as
 * `@patina/features/FOLDER`. The files beside the folders describe what tiers offer to features, and what those share. A feature
 * must not import another, or judge by a rule of its own which machines get traffic.
 */
export type { GlobalContext, RegionalContext, RegionRequests } from "./context.js";
export { catalogOnDemand, type CatalogParts } from "./on-demand.js";
