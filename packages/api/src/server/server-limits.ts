/**
 * The limits of an agent's HTTP listener, with their defaults. They apply before a request reaches a route, and keep
 * clients from using up the agent's connections or memory.
 */

export interface ServerLimits {
  /**
   * The most open connections of a port, unless its protocol sets another limit. The default lets all workers connect
   * to one router, with room for thousands of watches.
   */
  readonly connectionsMax: number;
  /**
   * The most open WebSockets for one path, over HTTP and HTTPS together. At the limit, a caller that already has its
   * fair share gets `too-many`.
   */
  readonly socketsMax: number;
  /** The largest size of a request's path and headers. Larger requests are rejected with `headers-too-large`. */
  readonly headerBytesMax: number;
  /** How long a pipelined WebSocket upgrade waits for the earlier responses, before its connection is closed. */
  readonly upgradeWaitMs: number;
  /** The most unfinished responses on one connection. A client that pipelines more requests is disconnected. */
  readonly pipelinedMax: number;
}

export const defaultServerLimits: ServerLimits = {
  connectionsMax: 16_384,
  socketsMax: 4096,
  headerBytesMax: 16 << 10,
  upgradeWaitMs: 10_000,
  pipelinedMax: 128,
};
