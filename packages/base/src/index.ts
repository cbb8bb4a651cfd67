/**
 * The `base` package holds what all other packages share: ids, hybrid logical clocks, version ranges, error codes,
 * binary formats and a seeded random number generator. It must not do I/O, read a clock or import another package,
 * because the simulator and the dashboard use it too.
 */
export { APP_PATTERN, matchesApp } from "./app-patterns.ts";
export { AppError, asAppError, messageOf } from "./app-error.ts";
export { type ErrorCode, ERRORS, EXIT } from "./error-codes.ts";
export { assert, must, unreachable } from "./assert.ts";
export { ByteWriter } from "./byte-writer.ts";
export { ByteReader, MalformedError } from "./bytes.ts";
export { type Change, changeBytes, HLC_MAX, readChange, readHlc, VERSION_MAX, writeChange } from "./change.ts";
export { exactInteger, exactReal, isDecimal, plainNumber } from "./decimal.ts";
export { hash32, rendezvous } from "./hash.ts";
export { HeldTable, type HeldVersions } from "./held-versions.ts";
export { amongParts, INDEX_PARTS_MAX, type IndexParts, isPartCount, partOf, PartSums } from "./index-parts.ts";
export { type Hlc, HlcClock, hlcFromMs, hlcToMs } from "./hlc.ts";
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
} from "./holding.ts";
export {
  truncateToMaxGaps,
  parseHoldings,
  readHeads,
  readHoldings,
  readRanges,
  writeHeads,
  writeHoldings,
  writeRanges,
} from "./holding-codec.ts";
export { holdingsHash } from "./holdings-hash.ts";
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
} from "./ids.ts";
export type { Now } from "./now.ts";
export type { HandoverStamp, ContestedRow, FencedWrite, Handoff, Ownership, OwnershipConflict } from "./ownership.ts";
export { type TextPosition, textPositionOf } from "./text-position.ts";
export { printable, printableJson, printableLines, quoted, shortened } from "./printable.ts";
export { APP_CHARS_MAX, appNameProblem, usableApi } from "./published-names.ts";
export { type Range, Ranges } from "./ranges.ts";
export { Rng } from "./rng.ts";
export { FairShares } from "./shares.ts";
export { compareStamps, type Stamp } from "./stamp.ts";
export { sizeOfValue, readValue, type SqlValue, valueToJson, writeValue } from "./value.ts";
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
} from "./write.ts";
export { durationMs } from "./duration.ts";
export { type ParsedTime, readTime, TIME_FORMS } from "./read-time.ts";
export { type ClockFault, type ClockReport, TrustedClock, safeWallMsOf } from "./trusted-clock.ts";
export { coordinatorAmong, coordinatorOf, isMajority, isMinority, isUpFor, type MemberState } from "./liveness.ts";
export {
  CURRENT_REPLICA,
  type ObstacleTo,
  type ReachSignals,
  type ReplicaState,
  replicaStateOf,
  signalsOf,
} from "./replica-state.ts";
