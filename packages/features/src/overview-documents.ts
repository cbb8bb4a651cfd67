/**
 * Short names for the API responses that describe the fleet's health. The `overview` feature produces these documents,
 * and the dashboard (`page`) displays them. The types live here because features must not import each other.
 */
import type { Answer, Api } from "@patina/contract";

export type ClusterReport = Answer<Api["getClusterReport"]>;
export type WorkerState = keyof ClusterReport["workers"];
export type RegionOverview = Answer<Api["getRegionOverview"]>;
export type FleetOverview = Answer<Api["getFleetOverview"]>;
export type RestorePoints = Answer<Api["listRestorePoints"]>;
export type RestorePoint = RestorePoints["points"][number];
export type RestorePreview = Answer<Api["previewRegionRestore"]>;
export type RegionUnhealthyApps = Answer<Api["listHurtApps"]>;
export type AppHealthPage = Answer<Api["listAppHealth"]>;
export type WorkerReport = Answer<Api["getWorkerOverview"]>;
export type FoundWorkers = Answer<Api["findWorkers"]>;
