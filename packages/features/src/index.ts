/**
 * This package contains the agent's optional features, such as DNS, the Consul API and the dashboard. Each folder is
 * one feature, with its configuration, routes, listener and tests. The regional and global agents import a folder's
 * `feature.ts` as `@patina/features/FOLDER`. The files outside the folders define what agents provide to features, and
 * code that several features share. A feature must not import another feature, or apply its own rules to decide which
 * machines get traffic.
 */
export type { GlobalContext, RegionalContext, RegionRequests } from "./context.ts";
export { catalogOnDemand, type CatalogParts } from "./on-demand.ts";
