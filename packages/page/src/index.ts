/** The documents that the web page reads. The page itself is in browser/, and is bundled beside the global agent. */
export type {
  ClusterReport,
  FleetOverview,
  Notice,
  RegionOverview,
  RestorePoint,
  RestorePoints,
  RestorePreview,
  WorkerState,
} from "./documents.js";
