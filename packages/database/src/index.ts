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
export { type Bucket, type BucketRow, readBucket } from "./check/bucket.ts";
export type { Repaired } from "./repair.ts";
export { compareSample } from "./check/sample.ts";
export { adoptImage, setFloor } from "./adopt-image.ts";
export { openImage } from "./image-access.ts";
export {
  createImage,
  deletionsLostToFutureRowsIn,
  describeImage,
  hasAppliedSchema,
  queryImage,
  restampImage,
  whyRowsViolateSchema,
} from "./edit-image.ts";
export { copyTokens } from "./image-tokens.ts";
export { mergeImages, mergeOrigins } from "./merge-images.ts";
export { prepareNextGeneration } from "./next-generation.ts";
export { carryOverLeases, compareLeases, type LeaseComparison } from "./leased-rows.ts";
export {
  type CarriedState,
  type PreservedRecord,
  readPreservedRecords,
  readRestoredFacts,
  type RestoredFacts,
  writeCarriedState,
} from "./preserved-records.ts";
export { copyTables } from "./copy-tables.ts";
export { schemaAt, type Select, selectIn, withSelect } from "./copy-source.ts";
export type { CheckpointNote } from "./tables/checkpoint-notes.ts";
export { type Delta, takeDelta } from "./files/delta.ts";
export type { ImageFacts } from "./files/image-facts.ts";
export { convertToImage, leastImageBytes, scrubImage, takeImage } from "./files/image.ts";
export { countRowsSinceCheckpoint } from "./files/count-rows.ts";
export { salvage, type SalvagedRow, type SalvageOptions } from "./files/salvage.ts";
export { generationIn } from "./files/identity.ts";
export { type FleetRecord, readFleetRecord, writeFleetRecord } from "./files/fleet-record.ts";
export { defaultDatabaseLimits } from "./sqlite/limits.ts";
export { MEMBERS_TABLE_NAME } from "./tables/members.ts";
export type { QuarantineCursor } from "./log/quarantine.ts";
export { encodeBody } from "./rows/body-codec.ts";
export { keyIdentity } from "./rows/key-spellings.ts";
export { keyEquals, keyOrder, keyRange } from "./rows/key-sql.ts";
export { decodeKey, encodeKey } from "./rows/row-codec.ts";
export { encodeState, NO_TABLE } from "./rows/state-codec.ts";
export type { Column } from "./tables/column-schema.ts";
export { parseSchema, type Schema } from "./tables/schema.ts";
export type { TableSchema } from "./tables/table-schema.ts";
export { scrub, type ScrubFinding } from "./check/scrub.ts";
export { isWord, nameOf, quoteName, type Token, tokenize } from "./sql/tokens.ts";
export { SCHEMAS_TABLE_NAME, type SchemaVersion } from "./tables/schema-history.ts";
export { isSameValue } from "./tables/affinity.ts";
export { rowsTable } from "./tables/layout.ts";
export { ownerName } from "./rows/role-columns.ts";
export type { RowRewrite } from "./workers/dropped-rows.ts";
export { deletionOf, type WorkerRow } from "./workers/worker-rows.ts";
export { WORKERS_TABLE_NAME } from "./tables/workers.ts";
export { isLocalAppsRow, ORDERS } from "./tables/orders.ts";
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
} from "./tables/events.ts";
export { outageDeletion, type OutageKind, outageRow, readOutages } from "./tables/outages.ts";
export { TOKENS } from "./tables/tokens.ts";
export {
  HOST_REVOCATIONS,
  readRecord,
  readRecords,
  buildRecordDeletion,
  buildRecordWrite,
  recordsById,
} from "./tables/access-rows.ts";
export { ACCESS_RECORDS, type DetailsOf } from "./records/access-records.ts";
export { ORDER_RECORDS } from "./records/cluster-records.ts";
export { TIME_MS_MAX } from "./records/detail-codecs.ts";
export { recordKindOf } from "./records/registry.ts";
export { compareFiles, differenceText } from "./tables/schema-files.ts";
export { ReplicatedDatabase } from "./replicated-database.ts";
export { sqlError } from "./sqlite/sqlite-error.ts";
export { planChange, type PlannedSchema, type SchemaChange } from "./migration/trial.ts";
export { PLACEMENT_VIEW, unpublishedTablesWarning } from "./tables/placement-view.ts";
export { schemaLimits } from "./tables/schema-limits.ts";
export { assignmentsOf } from "./sql/assignments.ts";
export { numberParameters } from "./sql/parameters.ts";
export { kindOf } from "./tables/column-kind.ts";
export { convertToColumnType, type TypedColumn } from "./tables/column-value.ts";
export { type TrialResult, TrialRunner } from "./write/trial-runner.ts";
