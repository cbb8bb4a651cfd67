/**
 * This package subscribes to apps and caches them in memory, so that an agent can serve lookups locally. A link
 * receives apps from a region or a router, and a feed is the sending end of a link. The view combines what has arrived
 * into the snapshots that every interface formats, and tracks their age. The package must not do I/O: `view-io`
 * supplies its sockets and its clock.
 */
export { Backlog } from "./backlog.js";
export { Catalog, defaultCatalogLimits } from "./catalog/catalog.js";
export type { Cancel, Clock } from "./clock.js";
export { defaultLinkConfig, defaultViewConfig, type LinkConfig, routerLinkConfig, type ViewConfig } from "./config.js";
export { Feed } from "./feed/feed.js";
export type { FeedReader } from "./feed/feed-reader.js";
export { replicaStatus } from "./feed/replica-status.js";
export { Link } from "./link/link.js";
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
} from "./wire/messages.js";
export { type Columns, columnsOf, hasColumns } from "./wire/parts.js";
export { applyPatch, patchOf } from "./wire/patch.js";
export { connectLocally } from "./link/local-channel.js";
export { regionAgeFunction, withAddedAge } from "./sources/ages.js";
export {
  flagIncompleteRows,
  machinesIn,
  type RegionLink,
  rowsAwaitedUntilMs,
  sizeOfRegionPart,
} from "./sources/region-state.js";
export type { RegionPeers } from "./worker/borrowing-link.js";
export type { OwnRegion } from "./worker/own-region.js";
export { ALL_OTHERS } from "./worker/other-regions.js";
export { toPlacedRegion } from "./worker/own-state.js";
export { WorkerSource } from "./worker/worker-source.js";
export {
  type AppChangeKind,
  AppSnapshot,
  type DetailLevel,
  type SnapshotData,
  type ViewSource,
} from "./app-snapshot.js";
export { View } from "./view.js";
export { AppWatch, defaultWatchConfig, type WatchLine } from "./watch/app-watch.js";
export { ThrottledApps } from "./watch/throttled-apps.js";
export type { MirrorEntry } from "./link/mirror.js";
export type { AskResult } from "./link/rounds.js";
export type { AppFormat, FeedSource } from "./feed/source.js";
export { snapshotAgeFunction } from "./sources/snapshot-age.js";
export { withLocalCorrections } from "./worker/amend.js";
export { borrowedAgeMs } from "./worker/borrowed-region.js";
