/** The router's map, for benchmarks, and the schema of its configuration. */
export { globalConfigSchema } from "./config.js";
export { RibFiles } from "./index/rib-files.js";
export { StoreRows } from "./index/store-rows.js";
export { SCHEMA_FILES } from "./tier.js";
