/**
 * Each folder here is one feature, with its configuration, routes, listener and tests. A tier imports its `feature.ts` as
 * `@patina/features/FOLDER`, and no feature imports another. The files beside the folders describe what tiers offer to them, and what they share.
 */
export type { GlobalContext, RegionalContext, RegionRequests } from "./context.js";
export { catalogOnDemand, type CatalogParts } from "./on-demand.js";
