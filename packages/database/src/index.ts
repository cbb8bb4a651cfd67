/**
 * An agent's database: one SQLite file with the tables that all members of a cluster replicate. This package defines
 * the file's format, and the rule that merges two states of a row. It never talks to peers, decides when to replicate,
 * or reads a clock; callers pass it the time.
 *
 *   replicated-database.ts   the class that agents use; engine.ts connects its parts for one schema
 *   tables/           the schema (parsing, versions, changes, hidden tables), and Patina's system tables
 *   records/          the kinds of records in the system tables
 *   migration/        adopting a new schema, moving data into it, erasing dropped data
 *   rows/             reading, writing and encoding rows; rows of unknown tables, values of unknown columns
 *   write/            local writes: whole objects, users' SQL, changes of owner
 *   apply/            replicated changes: merging rows, retrying quarantined changes
 *   merge/            merging a peer's whole replica
 *   owners/           which worker owns a row, and what happens when two workers write it
 *   workers/          finding, dropping and rewriting the rows of one worker
 *   log/              the version vector, the change log, the digest, snapshots, tombstones, the quarantine
 *   check/            comparing rows with their digest and with other replicas
 *   key-repair/       repairing the tables that earlier releases have damaged through equal keys
 *   files/            checkpoint files (images and deltas), and the rows saved before a restore
 *   sqlite/           connections, transactions, limits, errors
 *   sql/              analysing users' SQL, and deciding what is allowed
 *   declared/         checking users' SQL against the schema as it was declared
 *   proof/, testing/  model-based tests, crashes and faults
 */
export { type Bucket, type BucketRow, readBucket } from "./check/bucket.js";
export type { Repaired } from "./repair.js";
export { compareSample } from "./check/sample.js";
export { adoptImage } from "./adopt-image.js";
export {
  createImage,
  deletionsLostToFutureRowsIn,
  describeImage,
  hasAppliedSchema,
  queryImage,
  restampImage,
  keepDroppedRows,
  whyRowsViolateSchema,
} from "./edit-image.js";
export { copyRevocations, copyTokens, revokedTokenIdsIn, revokeTokensIn } from "./image-tokens.js";
export { mergeImages, mergeOrigins } from "./merge-images.js";
export { prepareNextGeneration } from "./next-generation.js";
export { carryOverLeases, compareLeases, type LeaseComparison } from "./leased-rows.js";
export { copyTables } from "./copy-tables.js";
export { schemaAt, type Select, selectIn } from "./copy-source.js";
export type { CheckpointNote } from "./tables/checkpoint-notes.js";
export { type Delta, takeDelta } from "./files/delta.js";
export type { ImageFacts } from "./files/image-facts.js";
export { convertToImage, leastImageBytes, scrubImage, takeImage } from "./files/image.js";
export { countRowsSinceCheckpoint, salvage, type SalvagedRow, type SalvageOptions } from "./files/salvage.js";
export { generationIn } from "./files/identity.js";
export { type FleetRecord, readFleetRecord, writeFleetRecord } from "./files/fleet-record.js";
export { defaultDatabaseLimits } from "./sqlite/limits.js";
export { MEMBERS_TABLE_NAME } from "./tables/members.js";
export type { QuarantineCursor } from "./log/quarantine.js";
export { encodeBody } from "./rows/body-codec.js";
export { keyIdentity } from "./rows/key-spellings.js";
export { keyEquals, keyOrder, keyRange } from "./rows/key-sql.js";
export { decodeKey, encodeKey } from "./rows/row-codec.js";
export { encodeState, NO_TABLE } from "./rows/state-codec.js";
export type { Column } from "./tables/column-schema.js";
export { parseSchema, type Schema } from "./tables/schema.js";
export type { TableSchema } from "./tables/table-schema.js";
export { scrub, type ScrubFinding } from "./check/scrub.js";
export { isWord, nameOf, quoteName, type Token, tokenize } from "./sql/tokens.js";
export { SCHEMAS_TABLE_NAME, type SchemaVersion } from "./tables/schema-history.js";
export { isSameValue } from "./tables/affinity.js";
export { rowsTable } from "./tables/layout.js";
export { ownerName } from "./rows/role-columns.js";
export type { RowRewrite } from "./workers/dropped-rows.js";
export { deletionOf, type WorkerRow } from "./workers/worker-rows.js";
export { WORKERS_TABLE_NAME } from "./tables/workers.js";
export { isLocalAppsRow, ORDERS } from "./tables/orders.js";
export {
  EVENT_ROWS,
  eventEndRow,
  EVENTS_MAX,
  eventRow,
  type EventFilter,
  type EventStart,
  eventStartRow,
  readEvent,
  readEvents,
  type StoredEvent,
  surplusEventDeletions,
} from "./tables/events.js";
export { outageDeletion, type OutageKind, outageRow, readOutages } from "./tables/outages.js";
export { TOKENS } from "./tables/tokens.js";
export {
  HOST_REVOCATIONS,
  readRecord,
  readRecords,
  buildRecordDeletion,
  buildRecordWrite,
  recordsById,
} from "./tables/access-rows.js";
export { ACCESS_RECORDS, type DetailsOf } from "./records/access-records.js";
export { ORDER_RECORDS } from "./records/cluster-records.js";
export { TIME_MS_MAX } from "./records/detail-codecs.js";
export { recordKindOf } from "./records/registry.js";
export { compareFiles, differenceText } from "./tables/schema-files.js";
export { ReplicatedDatabase } from "./replicated-database.js";
export { sqlError } from "./sqlite/sqlite-error.js";
export { planChange, type PlannedSchema, type SchemaChange } from "./migration/trial.js";
export { PLACEMENT_VIEW, unpublishedTablesWarning } from "./tables/placement-view.js";
export { schemaLimits } from "./tables/schema-limits.js";
export { assignmentsOf } from "./sql/assignments.js";
export { numberParameters } from "./sql/parameters.js";
export { kindOf } from "./tables/column-kind.js";
export { convertToColumnType, type TypedColumn } from "./tables/column-value.js";
export { type TrialResult, TrialRunner } from "./write/trial-runner.js";
