/**
 * Besides users' rows, a cluster replicates records about itself, such as its members, its event log and its drains.
 * This catalogue declares each kind of record, except those for access control. A node is the id of one host's agent. A
 * worker is a name such as `iad-2`, which several hosts may use in succession.
 *
 * Each entry gives a record's table and key, the encoding of its `details`, and its `lifetime`, which is only
 * documentation. `restore` says what happens to the record when the cluster is restored from a backup (checkpoint):
 *
 *   as-checkpointed   it gets the value that it has in the backup
 *   in-same-store     the same, but it is deleted if the data is copied to another object store
 *   if-running        it is kept only if its node is running during the restore
 *   present           it keeps its current value
 *   deleted           it is deleted
 */
import { KeyTemplate, type RecordKind } from "./kind.ts";
import {
  absenceCodec,
  departureCodec,
  dropCodec,
  emptyCodec,
  eventCodec,
  lateDeletionCodec,
  nodesCodec,
  outageCodec,
  secondsCodec,
  textCodec,
  timesCodec,
} from "./detail-codecs.ts";

export const RECORD_TABLES = {
  checkpoints: "_patina_checkpoints",
  members: "_patina_members",
  moves: "_patina_moves",
  orders: "_patina_orders",
  registrars: "_patina_registrars",
  schemas: "_patina_schemas",
  tokens: "_patina_tokens",
  workers: "_patina_workers",
} as const;

/** Returns the SQL for one field of an event, which is stored as JSON in the column `db` of the members table. */
export function eventField(name: string): string {
  return `iif(json_valid(db), db ->> '$.${name}', NULL)`;
}

// Several kinds can share a table, because the form of a row's key tells its kind. For example, a row with `n1/gone` in
// the column `node` has the form `<node>/gone`. A placeholder that ends in dots may contain slashes.
const inMembersTable = (form: string) => ({ table: RECORD_TABLES.members, key: new KeyTemplate("node", form) });
const inWorkersTable = (form: string) => ({ table: RECORD_TABLES.workers, key: new KeyTemplate("node", form) });
/** Declares a kind of order, such as a drain. A cancelled order keeps its row, which is marked as inactive. */
const inOrdersTable = (form: string) => ({
  table: RECORD_TABLES.orders,
  key: new KeyTemplate("kind", form),
  restore: "present" as const,
});
const inOwnTable = (table: string, column: string) => ({ table, key: new KeyTemplate(column, "<any...>") });

/**
 * The cluster's members and its event log. The checksum of the cluster's data omits this table, so an event does not
 * change the checksum. It is safe to add a kind here, because earlier releases treat its rows as evicted members.
 */
export const MEMBER_RECORDS = {
  event: {
    ...inMembersTable("event/<key>"),
    details: eventCodec,
    lifetime: "the latest 2,000",
    restore: "in-same-store",
  },
  /** The outcome of an event's operation, such as `done` or `failed`. */
  eventEnd: {
    ...inMembersTable("event/<key>/<outcome>"),
    details: eventCodec,
    lifetime: "with its event",
    restore: "in-same-store",
  },
  /**
   * A period in which workers or regions were down. The key's form suits release 0.3.0, which does not know outages.
   * The prefix `event/` makes that release keep the row in a restore, and not count it as a member. The extra parts
   * keep that release from listing the row as an event.
   */
  outage: {
    ...inMembersTable("event/outage/<kind>/<key>"),
    details: outageCodec,
    lifetime: "the latest 500",
    restore: "in-same-store",
  },
  /** A node that has joined the cluster. The column `db` holds the id of the node's database. */
  member: { ...inMembersTable("<node>"), lifetime: "for ever", restore: "if-running" },
  /** A node that has left or died. */
  departure: { ...inMembersTable("<node>/gone"), details: departureCodec, lifetime: "for ever", restore: "deleted" },
  /** A node that was a member in the backup, but was not running during the restore. The next restore deletes this. */
  absentAtRestore: { ...inMembersTable("<node>/dropped"), lifetime: "one generation", restore: "deleted" },
} as const satisfies Record<string, RecordKind>;

/** Each node's worker names. Earlier releases treat a former name as an evicted agent whose worker is down. */
export const NAME_RECORDS = {
  name: { ...inWorkersTable("<node>"), lifetime: "for ever", restore: "as-checkpointed" },
  formerName: { ...inWorkersTable("<node>/<name...>"), lifetime: "for ever", restore: "as-checkpointed" },
} as const satisfies Record<string, RecordKind>;

/**
 * Orders are administrative state, with their details in the column `detail`. For example, `patina workers drain iad-2`
 * writes a row with the worker `iad-2` and the kind `drain`, and `patina workers resume iad-2` (a "resume") cancels it.
 */
export const ORDER_RECORDS = {
  drain: { ...inOrdersTable("drain"), details: emptyCodec, lifetime: "until a resume or a removal" },
  /** A host has drained itself in order to shut down. */
  shutdown: { ...inOrdersTable("shutdown"), details: textCodec, lifetime: "until its host boots, or a successor runs" },
  /** An operator has removed the worker. The details list the nodes that had its name. */
  removal: { ...inOrdersTable("removal"), details: nodesCodec, lifetime: "until a resume" },
  /** The worker is about to join another region, so its machines stay listed without an agent, for up to an hour. */
  transfer: { ...inOrdersTable("transfer"), details: nodesCodec, lifetime: "counts for an hour" },
  /** The region's setting for how long a worker may stay away before it is removed. */
  autoRemove: { ...inOrdersTable("auto-remove"), details: secondsCodec, lifetime: "until it is set to `never`" },
  /**
   * The cluster's setting that the apps with a matching name are local. Routers have this kind of order too. A cancelled
   * one for `,CLUSTER`, which is no valid pattern, records that the rule was taken from that cluster. Agents of 0.7.0
   * count it as a record too, and therefore copy nothing.
   */
  localApp: { ...inOrdersTable("local-app/<pattern...>"), details: emptyCodec, lifetime: "until it is removed" },
  /** A new region has contacted the routers, and has yet to get their local apps. */
  localAppsAwaited: { ...inOrdersTable("local-apps-awaited"), details: emptyCodec, lifetime: "until they arrive" },
  /** The times at which the node took the worker name over from another host. */
  tenure: { ...inOrdersTable("tenure/<node>"), details: timesCodec, lifetime: "for ever" },
  /** How long a host has been away, and how far its automatic removal has progressed. */
  absence: { ...inOrdersTable("absence/<node>"), details: absenceCodec, lifetime: "until its host returns" },
  /** Tells a removed node to delete its remaining rows, which no other member knows of. */
  clearing: {
    ...inOrdersTable("clearing/<node>"),
    details: emptyCodec,
    lifetime: "until its host has obeyed, or a resume",
  },
  /** Tells a node to take over the rows of former hosts with the same worker name. The order expires after an hour. */
  adoption: {
    ...inOrdersTable("adoption/<node>"),
    details: emptyCodec,
    lifetime: "until its host has obeyed; counts for an hour",
  },
  /**
   * Lists the rows that a host's automatic removal deleted, so that the host can write them back if it returns. The
   * record is always marked as inactive, so that agents do not keep it in memory.
   */
  drop: {
    ...inOrdersTable("dropped/<write...>"),
    details: dropCodec,
    lifetime: "for ever",
    restore: "as-checkpointed",
  },
  /** Lists the rows of a `drop` that a client has deleted since. It is inactive too. */
  lateDeletion: {
    ...inOrdersTable("deleted/<write...>"),
    details: lateDeletionCodec,
    lifetime: "for ever",
    restore: "as-checkpointed",
  },
} as const satisfies Record<string, RecordKind>;

/** The kinds of records that each have a table of their own. */
export const OTHER_RECORDS = {
  schema: { ...inOwnTable(RECORD_TABLES.schemas, "version"), lifetime: "for ever", restore: "as-checkpointed" },
  checkpoint: {
    ...inOwnTable(RECORD_TABLES.checkpoints, "level"),
    lifetime: "the latest of each level",
    restore: "in-same-store",
  },
  /** A machine has moved to or from another region. */
  move: {
    ...inOwnTable(RECORD_TABLES.moves, "id"),
    lifetime: "until the move has expired",
    restore: "as-checkpointed",
  },
  /** The state of a registrar, the process that registers and health-checks a worker's machines. */
  lease: {
    ...inOwnTable(RECORD_TABLES.registrars, "source"),
    lifetime: "until its registrar leaves, or its scheduler releases it",
    restore: "as-checkpointed",
  },
} as const satisfies Record<string, RecordKind>;
