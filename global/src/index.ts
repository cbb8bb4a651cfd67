/** The router's placement route and map, for benchmarks, and the schema of its configuration. */
export { globalConfigSchema } from "./config.js";
export { addPlacementRoute, directPlacement } from "./placement/placement-route.js";
export { Resolver, type ResolverOptions } from "./placement/resolver.js";
export { RibFiles } from "./index/rib-files.js";
export { StoreRows } from "./index/store-rows.js";
export { SCHEMA_FILES } from "./tier.js";
