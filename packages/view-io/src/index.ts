/**
 * This package does the I/O for the `view` package, which caches apps on routers and workers. It carries the links
 * between agents over WebSockets, and serves the HTTP routes for endpoints, traffic shares and watches. It only parses
 * requests and encodes responses, and must not decide which machines a client gets.
 */
export { addEndpointsRoute } from "./endpoints-route.js";
export { requestAny } from "./links/any-agent.js";
export { connectToRegions, connectToRouters } from "./links/connect.js";
export { LINK_PATH, LINKS_MAX, linkSocket } from "./links/link-socket.js";
export { PLACEMENT_STATUS, parseResolveOptions } from "./resolve-options.js";
export { snapshotWhenLoaded } from "./settled.js";
export { systemClock } from "./system-clock.js";
export { streamWatch } from "./watch/watch-routes.js";
export { watchSocket } from "./watch/watch-socket.js";
export { defaultWatchLimits, Watches } from "./watch/watches.js";
