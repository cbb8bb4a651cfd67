/**
 * The frames of replication, and the decisions about them: what to push to whom, what to request, and what to hold back.
 * `PROTOCOL.md` describes the bytes. It must not touch a socket, a clock or the store, and must not change the encoding of a
 * released frame.
 */
export { AntiEntropy } from "./anti-entropy.js";
export { Broadcast, type BroadcastStep, packChanges } from "./broadcast.js";
export { RateLimit } from "./rate-limit.js";
export { defaultGossipConfig, type GossipConfig, testGossipConfig } from "./config.js";
export type {
  Frame,
  OriginLink,
  LapseReport,
  ToldLapse,
  Mark,
  OriginRanges,
  Report,
  SnapshotPiece,
  Start,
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
export { Gathering } from "./gathering.js";
export { RecentOrigins } from "./recent-origins.js";
export { groupCount, groupOf, type Interval, intervalOf } from "./groups.js";
export { HeadGossip } from "./heads.js";
export { Inbox, type SliceScope } from "./inbox.js";
export { canHelp, needFrom } from "./need.js";
export { describeProtocol, haveCommonVersion, PROTOCOL, type ProtocolRange } from "./protocol-range.js";
export { SeenCache } from "./seen-cache.js";
export { Stability } from "./stability.js";
export { Topology } from "./topology.js";
export { LAPSES_MAX, MARKS_MAX } from "./mark-codec.js";
