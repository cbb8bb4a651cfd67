/**
 * The `gossip` package defines the frames of the replication protocol, and decides what to push to which member, what
 * to request and what to delay. The `replication` package connects these decisions to the database. `PROTOCOL.md`
 * specifies the wire format. This package must not use a socket, a clock or the database, and must never change the
 * encoding of a released frame.
 */
export { AntiEntropy } from "./anti-entropy.js";
export { Broadcast, type BroadcastStep, packChanges } from "./broadcast.js";
export { RateLimit } from "./rate-limit.js";
export { defaultGossipConfig, type GossipConfig, testGossipConfig } from "./config.js";
export type {
  Frame,
  OriginLink,
  LapseReport,
  ForwardedLapse,
  FreshnessMark,
  OriginRanges,
  Report,
  SnapshotPiece,
  ProcessStart,
  UnknownFrame,
} from "./frame.js";
export {
  decodeFrame,
  encodeFrame,
  frameKind,
  isSameCursor,
  LINKS_MAX,
  NO_CURSOR,
  NOT_COMPARABLE,
} from "./frame-codec.js";
export { BusyDetector } from "./busy-detector.js";
export { RecentOrigins } from "./recent-origins.js";
export { groupCount, groupOf, type Interval, intervalOf } from "./groups.js";
export { HeadGossip } from "./heads.js";
export { Inbox, type SliceScope } from "./inbox.js";
export { hasVersionsBeyond, versionsToRequest } from "./need.js";
export { describeProtocol, haveCommonVersion, PROTOCOL, type ProtocolRange } from "./protocol-range.js";
export { SeenCache } from "./seen-cache.js";
export { Stability } from "./stability.js";
export { Topology } from "./topology.js";
export { LAPSES_MAX, MARKS_MAX } from "./mark-codec.js";
