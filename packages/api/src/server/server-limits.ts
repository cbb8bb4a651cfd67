/** Limits of a listener, which apply before a request reaches a route. */

export interface ServerLimits {
  /** Of a port whose protocol names no other limit: room for the links of all workers at a router, and for thousands of watches. */
  readonly connectionsMax: number;
  /** Open WebSockets of one path, over HTTP and HTTPS together. A caller that has its share of them gets `too-many`. */
  readonly socketsMax: number;
  /** A request's path and headers. Larger ones are refused with `headers-too-large`. */
  readonly headerBytesMax: number;
  /** How long a pipelined upgrade waits for the answers before it. Then its connection is closed. */
  readonly upgradeWaitMs: number;
  /** Unfinished answers of one connection. A client that pipelines more is disconnected. */
  readonly pipelinedMax: number;
}

export const defaultServerLimits: ServerLimits = {
  connectionsMax: 16_384,
  socketsMax: 4096,
  headerBytesMax: 16 << 10,
  upgradeWaitMs: 10_000,
  pipelinedMax: 128,
};
