/**
 * The `gossip` package defines the frames of the replication protocol, and decides what to push to which member, what
 * to request and what to delay. The `replication` package connects these decisions to the database. `PROTOCOL.md`
 * specifies the wire format. This package must not use a socket, a clock or the database, and must never change the
 * encoding of a released frame.
 */
export { AntiEntropy } from "./anti-entropy.ts";
export { Broadcast, type BroadcastStep, packChanges } from "./broadcast.ts";
export { RateLimit } from "./rate-limit.ts";
export { defaultGossipConfig, type GossipConfig, testGossipConfig } from "./config.ts";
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
} from "./frame.ts";
export {
  decodeFrame,
  encodeFrame,
  frameKind,
  isSameCursor,
  LINKS_MAX,
  NO_CURSOR,
  NOT_COMPARABLE,
} from "./frame-codec.ts";
export { BusyDetector } from "./busy-detector.ts";
export { RecentOrigins } from "./recent-origins.ts";
export { groupCount, groupOf, type Interval, intervalOf } from "./groups.ts";
export { HeadGossip } from "./heads.ts";
export { Inbox, type SliceScope } from "./inbox.ts";
export { hasVersionsBeyond, versionsToRequest } from "./need.ts";
export { describeProtocol, haveCommonVersion, PROTOCOL, type ProtocolRange } from "./protocol-range.ts";
export { SeenCache } from "./seen-cache.ts";
export { Stability } from "./stability.ts";
export { Topology } from "./topology.ts";
export { LAPSES_MAX, MARKS_MAX } from "./mark-codec.ts";
