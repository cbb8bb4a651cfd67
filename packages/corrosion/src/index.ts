/**
 * Serves the clients of Corrosion unchanged.
 *
 *   http/     its HTTP API over HTTP/1.1 and HTTP/2 without TLS, with its answers and the words of its errors
 *   admin/    its admin socket
 *   sql/      its SQL, for the processes that run queries: bookkeeping tables, functions, text in double quotes
 */
export { adminConnections } from "./admin/admin-socket.js";
export { httpConnections } from "./http/connections.js";
export { TableUpdates } from "./http/table-updates.js";
export { type CorrosionAgent, defaultCorrosionLimits } from "./ports.js";
export { corrosionDialect } from "./sql/dialect.js";
