/**
 * The `base` package holds what all other packages share: ids, hybrid logical clocks, version ranges, error codes,
 * binary formats and a seeded random number generator. It must not do I/O, read a clock or import another package,
 * because the simulator and the dashboard use it too.
 */
export { APP_PATTERN, matchesApp } from "./app-patterns.js";
export { AppError, asAppError, messageOf } from "./app-error.js";
export { type ErrorCode, ERRORS, EXIT } from "./error-codes.js";
export { assert, must, unreachable } from "./assert.js";
export { ByteWriter } from "./byte-writer.js";
export { ByteReader, MalformedError } from "./bytes.js";
export { type Change, changeBytes, HLC_MAX, readChange, readHlc, VERSION_MAX, writeChange } from "./change.js";
export { exactInteger, exactReal, isDecimal, plainNumber } from "./decimal.js";
export { hash32, rendezvous } from "./hash.js";
export { HeldTable, type HeldVersions } from "./held-versions.js";
export { amongParts, INDEX_PARTS_MAX, type IndexParts, isPartCount, partOf, PartSums } from "./index-parts.js";
export { type Hlc, HlcClock, hlcFromMs, hlcToMs } from "./hlc.js";
export {
  gaplessHead,
  heldVersions,
  type HoldingLookup,
  versionsBeyond,
  withVersions,
  headsOf,
  greatestHeads,
  coversHeads,
  type PurgeRecord,
  type Heads,
  type Holding,
  type Holdings,
  holds,
  holdsUpTo,
  NO_HOLDING,
} from "./holding.js";
export {
  truncateToMaxGaps,
  parseHoldings,
  readHeads,
  readHoldings,
  readRanges,
  writeHeads,
  writeHoldings,
  writeRanges,
} from "./holding-codec.js";
export { holdingsHash } from "./holdings-hash.js";
export {
  type ClusterId,
  clusterTag,
  type DbId,
  isNodeId,
  type NodeId,
  NODE_ID_LENGTH,
  originId,
  originNode,
  type OriginId,
  ORIGIN_ID_LENGTH,
  sameCluster,
} from "./ids.js";
export type { Now } from "./now.js";
export type { HandoverStamp, ContestedRow, FencedWrite, Handoff, Ownership, OwnershipConflict } from "./ownership.js";
export { type TextPosition, textPositionOf } from "./text-position.js";
export { printable, printableJson, printableLines, quoted, shortened } from "./printable.js";
export { APP_CHARS_MAX, appNameProblem, usableApi } from "./published-names.js";
export { type Range, Ranges } from "./ranges.js";
export { Rng } from "./rng.js";
export { FairShares } from "./shares.js";
export { compareStamps, type Stamp } from "./stamp.js";
export { sizeOfValue, readValue, type SqlValue, valueToJson, writeValue } from "./value.js";
export type {
  ApplyOutcome,
  ChangedRow,
  EmptyVersions,
  LookupBudget,
  RowCondition,
  RowWrite,
  Statement,
  Write,
  WriteOutcome,
} from "./write.js";
export { durationMs } from "./duration.js";
export { type ParsedTime, readTime, TIME_FORMS } from "./read-time.js";
export { type ClockFault, type ClockReport, TrustedClock, safeWallMsOf } from "./trusted-clock.js";
export { coordinatorAmong, coordinatorOf, isMajority, isMinority, isUpFor, type MemberState } from "./liveness.js";
export {
  CURRENT_REPLICA,
  type ObstacleTo,
  type ReachSignals,
  type ReplicaState,
  replicaStateOf,
  signalsOf,
} from "./replica-state.js";
