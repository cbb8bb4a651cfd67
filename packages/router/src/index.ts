/**
 * This package is the logic of a router. It decides which rows the global index accepts, keeps the index in memory, and
 * resolves an app by asking the regions that the index names. It must not do I/O: `global/` supplies its database,
 * sockets and routes.
 */
export { defaultAdmissionConfig, Admission, type Publication, type Refusal } from "./admission/admission.ts";
export {
  heartbeatWrite,
  INDEX_TABLES,
  lastHeartbeat,
  placementWrites,
  type PublishedRow,
  type RegionHeartbeat,
} from "./admission/index-writes.ts";
export type {
  PageEnd,
  PlacementsPage,
  MemoryIndexRows,
  StoredPlacement,
  StoredRegion,
  ApplyJournal,
} from "./memory-index/options.ts";
export { MemoryIndex } from "./memory-index/memory-index.ts";
export { suspectsIn } from "./memory-index/row-state.ts";
export { Quarantine, type QuarantinedRow } from "./memory-index/quarantine.ts";
export { RegionLinks, type RouterMap } from "./lookups/region-links.ts";
export type { Resolved } from "./lookups/resolver.ts";
export { type Router, startRouter } from "./lookups/router.ts";
