/** Follows apps in memory: the links to regions and routers, and the one view that every interface formats. No I/O of any kind. */
export { Backlog } from "./backlog.js";
export { Catalog, defaultCatalogLimits } from "./catalog/catalog.js";
export { metaOf, scalarsOf, tagsOf } from "./catalog/labels.js";
export type { Cancel, Clock } from "./clock.js";
export { defaultLinkConfig, defaultViewConfig, type LinkConfig, routerLinkConfig, type ViewConfig } from "./config.js";
export { Feed, type FeedOutput, type FeedReader, type FeedSource } from "./link/feed.js";
export { Link } from "./link/link.js";
export type {
  AgentStatus,
  AppReply,
  Channel,
  ChannelEvents,
  Connect,
  FleetPart,
  KnownPlace,
  LinkReply,
  LinkRequest,
  Question,
  RegionPart,
} from "./link/messages.js";
export { connectLocally } from "./link/local-channel.js";
export { aged } from "./sources/ages.js";
export { type RegionLink, sizeOfRegionPart } from "./sources/region-answers.js";
export { RegionLinks } from "./router/region-links.js";
export type { Recalled, Resolved } from "./router/resolver.js";
export { type Router, type RouterOptions, startRouter } from "./router/router.js";
export { ALL_OTHERS, type OwnRegion, placedHere, WorkerSource } from "./worker/worker-source.js";
export { Seen, View } from "./view.js";
export { AppWatch, defaultWatchConfig, type WatchLine } from "./watch/app-watch.js";
export { RestingApps } from "./watch/resting-apps.js";
