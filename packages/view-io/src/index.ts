/**
 * Connects a view to the world, in both tiers: its links over WebSockets, and the routes that format it. It parses questions and
 * encodes answers, and must not decide which machines a caller gets.
 */
export { addEndpointsRoute } from "./endpoints-route.js";
export { requestAny } from "./links/any-agent.js";
export { connectToRegions, connectToRouters } from "./links/connect.js";
export { LINK_PATH, linkSocket } from "./links/link-socket.js";
export { PLACEMENT_STATUS, resolveOptions } from "./resolve-options.js";
export { settled } from "./settled.js";
export { systemClock } from "./system-clock.js";
export { streamWatch } from "./watch/watch-routes.js";
export { watchSocket } from "./watch/watch-socket.js";
export { defaultWatchLimits, Watches } from "./watch/watches.js";
