/**
 * This package does the I/O for the `view` package, which caches apps on routers and workers. It carries the links
 * between agents over WebSockets, and serves the HTTP routes for endpoints, traffic shares and watches. It only parses
 * requests and encodes responses, and must not decide which machines a client gets.
 */
export { addEndpointsRoute } from "./endpoints-route.ts";
export { requestAny } from "./links/any-agent.ts";
export { connectToRegions, connectToRouters } from "./links/connect.ts";
export { LINK_PATH, LINKS_MAX, linkSocket } from "./links/link-socket.ts";
export { PLACEMENT_STATUS, parseResolveOptions } from "./resolve-options.ts";
export { snapshotWhenLoaded } from "./settled.ts";
export { systemClock } from "./system-clock.ts";
export { streamWatch } from "./watch/watch-routes.ts";
export { watchSocket } from "./watch/watch-socket.ts";
export { defaultWatchLimits, Watches } from "./watch/watches.ts";
