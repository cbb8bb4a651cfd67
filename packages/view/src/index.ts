/**
 * This package subscribes to apps and caches them in memory, so that an agent can serve lookups locally. A link
 * receives apps from a region or a router, and a feed is the sending end of a link. The view combines what has arrived
 * into the snapshots that every interface formats, and tracks their age. The package must not do I/O: `view-io`
 * supplies its sockets and its clock.
 */
export { Backlog } from "./backlog.ts";
export { Catalog, defaultCatalogLimits } from "./catalog/catalog.ts";
export type { Cancel, Clock } from "./clock.ts";
export { defaultLinkConfig, defaultViewConfig, type LinkConfig, routerLinkConfig, type ViewConfig } from "./config.ts";
export { Feed } from "./feed/feed.ts";
export type { FeedReader } from "./feed/feed-reader.ts";
export { replicaStatus } from "./feed/replica-status.ts";
export { Link } from "./link/link.ts";
export type {
  AgentStatus,
  AnyPart,
  AppReply,
  Channel,
  ChannelEvents,
  Connect,
  FleetPart,
  KnownPlace,
  LinkReply,
  LinkRequest,
  PartPatch,
  RegionPart,
  WireReply,
} from "./wire/messages.ts";
export { type Columns, columnsOf, hasColumns, withoutCheckOutputs } from "./wire/parts.ts";
export { applyPatch, patchOf } from "./wire/patch.ts";
export { connectLocally } from "./link/local-channel.ts";
export { regionAgeFunction, withAddedAge } from "./sources/ages.ts";
export {
  flagIncompleteRows,
  machinesIn,
  type RegionLink,
  rowsAwaitedUntilMs,
  sizeOfRegionPart,
} from "./sources/region-state.ts";
export type { RegionPeers } from "./worker/borrowing-link.ts";
export type { OwnRegion } from "./worker/own-region.ts";
export { ALL_OTHERS } from "./worker/other-regions.ts";
export { toPlacedRegion } from "./worker/own-state.ts";
export { WorkerSource } from "./worker/worker-source.ts";
export {
  type AppChangeKind,
  AppSnapshot,
  type DetailLevel,
  type SnapshotData,
  type ViewSource,
} from "./app-snapshot.ts";
export { View } from "./view.ts";
export { AppWatch, defaultWatchConfig, type WatchLine } from "./watch/app-watch.ts";
export { ThrottledApps } from "./watch/throttled-apps.ts";
export type { MirrorEntry } from "./link/mirror.ts";
export type { AskResult } from "./link/rounds.ts";
export type { AppFormat, FeedSource } from "./feed/source.ts";
export { snapshotAgeFunction } from "./sources/snapshot-age.ts";
export { withLocalCorrections } from "./worker/amend.ts";
export { borrowedAgeMs } from "./worker/borrowed-region.ts";
export type { Handover } from "./worker/handover.ts";
export { tellsNothing, unsettledIfUnknown } from "./sources/unsettled.ts";
