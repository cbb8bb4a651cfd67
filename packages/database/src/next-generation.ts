/**
 * Keeps a restore from reverting the cluster's administration together with its data. For example, a token that was
 * revoked today must stay revoked when yesterday's checkpoint is restored.
 *
 * A restore first rebuilds the checkpoint as a database file, the "image". This module writes today's administrative
 * state into the image, and the cluster starts its next generation from the result. The edits are ordinary writes, so
 * they can be uploaded as an incremental checkpoint.
 */
import { hlcToMs, type RowWrite } from "@patina/base";
import type { OrderKind } from "@patina/endpoints";
import { commitRows, deletionsWhere, type Editor, withDatabase } from "./image-access.ts";
import type { RestorePolicy } from "./records/kind.ts";
import { recordKindOf } from "./records/registry.ts";
import type { ReplicatedDatabase } from "./replicated-database.ts";
import { CHECKPOINTS_TABLE } from "./tables/checkpoint-notes.ts";
import { MEMBERS_TABLE } from "./tables/members.ts";
import { ORDERS } from "./tables/orders.ts";
import { TOKENS } from "./tables/tokens.ts";
import { deletionOf } from "./workers/worker-rows.ts";

/** The cluster's current state, which a restore carries over into the next generation. */
export interface CarriedOverState extends Editor {
  /** The nodes that remain members. The next generation does not wait for any other node. */
  readonly members: ReadonlySet<string>;
  /** Today's rows of the token table, including revocations, or undefined to keep the image's rows. */
  readonly tokens: readonly RowWrite["values"][] | undefined;
  /** The current orders (such as drains and removals of workers), or undefined to keep the image's orders. */
  readonly orders?: readonly RowWrite["values"][] | undefined;
  /** The rows of the current event log, including the event for this restore. */
  readonly events?: readonly RowWrite[];
  /** Set if the image comes from another fleet. This fleet has neither the image's hosts nor its checkpoints. */
  readonly isCopy: boolean;
}

/** Writes the current state into the image at `path`. Returns the origin (writer id) of these writes. */
export function prepareNextGeneration(path: string, state: CarriedOverState): string {
  return withDatabase(path, (database) => carryOver(database, state), state.node);
}

function carryOver(database: ReplicatedDatabase, state: CarriedOverState): string {
  const { members, events = [], isCopy, wallMs } = state;
  const { validTokenIds: tokenAndRevocationIds, tokenWrites } = compareTokenTable(database, state);
  // A member that is down during the restore loses its row, and gets an absence record so that the cluster expects it
  // back. Another fleet's hosts will never come, so they get none. Find the members before the first commit deletes
  // their rows.
  const absentNodes = isCopy ? [] : nodesLostSinceCheckpoint(database, members);
  commitRows(database, wallMs, [
    ...deletionsOfObsoleteRecords(database, state, tokenAndRevocationIds),
    ...tokenWrites,
    ...replacementOfOrders(database, state),
  ]);
  // A second commit is needed, because `deletionsForRemovedWorker` reads the orders that the first commit wrote.
  const absenceRecords = absentNodes.map((node) => database.members.buildAbsentAtRestoreWrite(node));
  const deletions = [...database.orders.all().keys()].flatMap((worker) => deletionsForRemovedWorker(database, worker));
  commitRows(database, wallMs, [...absenceRecords, ...deletions, ...events]);
  return database.origin;
}

/** Returns the checkpoint's members that are not running during the restore. */
function nodesLostSinceCheckpoint(image: ReplicatedDatabase, runningNow: ReadonlySet<string>): string[] {
  const membersAtCheckpoint = image.members.voters(); // All members without a recorded departure.
  return membersAtCheckpoint.filter((node) => !runningNow.has(node));
}

/**
 * The token table holds both tokens and revocations. `validTokenIds` names the rows of both kinds to keep, and
 * `tokenWrites` writes those that are new or changed since the checkpoint.
 */
function compareTokenTable(
  database: ReplicatedDatabase,
  { tokens }: CarriedOverState,
): { validTokenIds: ReadonlySet<string>; tokenWrites: RowWrite[] } {
  const rowsInImage = database.read(`SELECT id, hash FROM ${TOKENS.rows}`);
  const hashesInImage = new Map(rowsInImage.map(([id, hash]) => [String(id), hash]));
  if (tokens === undefined) return { validTokenIds: new Set(hashesInImage.keys()), tokenWrites: [] };
  const newOrChanged = tokens.filter((token) => hashesInImage.get(String(token["id"])) !== token["hash"]);
  return {
    validTokenIds: new Set(tokens.map((token) => String(token["id"]))),
    tokenWrites: newOrChanged.map((values) => ({ table: TOKENS.table, values })),
  };
}

/**
 * Returns deletions for the rows of Patina's own tables that must not survive the restore. A row's key tells its kind,
 * and each kind has a policy that says whether to keep it.
 */
function deletionsOfObsoleteRecords(
  database: ReplicatedDatabase,
  { members, isCopy }: CarriedOverState,
  tokenAndRevocationIds: ReadonlySet<string>,
): RowWrite[] {
  const isKeptUnder: Record<RestorePolicy, (key: string) => boolean> = {
    "as-checkpointed": () => true, // Restored like user data.
    "in-same-store": () => !isCopy, // For example, the record of the latest checkpoint.
    "if-running": (node) => members.has(node), // A member's row.
    deleted: () => false, // For example, the record of a member's departure.
    // The last two policies differ only in how the caller has collected today's rows. It leaves out a token (`present`)
    // that any replica has deleted, but includes a revocation (`in-any-copy`) that any replica still has.
    present: (id) => tokenAndRevocationIds.has(id),
    "in-any-copy": (id) => tokenAndRevocationIds.has(id),
  };
  const tables = [
    { table: MEMBERS_TABLE.name, keyColumn: "node", policyOfUnknownKinds: "deleted" },
    { table: CHECKPOINTS_TABLE.name, keyColumn: "level", policyOfUnknownKinds: "in-same-store" },
    { table: TOKENS.table, keyColumn: "id", policyOfUnknownKinds: "present" },
  ] as const;
  return tables.flatMap(({ table, keyColumn, policyOfUnknownKinds }) =>
    deletionsWhere(database, table, keyColumn, (key) => {
      const policy = recordKindOf(table, key)?.restore ?? policyOfUnknownKinds;
      return !isKeptUnder[policy](key);
    }),
  );
}

/** Returns the writes that cancel all orders in the image, followed by the current orders. */
function replacementOfOrders(database: ReplicatedDatabase, { orders, wallMs }: CarriedOverState): RowWrite[] {
  if (orders === undefined) return [];
  const cancellations = [...database.orders.all()].flatMap(([worker, ordersByKind]) =>
    (Object.keys(ordersByKind) as OrderKind[]).map((kind) => database.orders.buildCancellation(worker, kind, wallMs)),
  );
  return [...cancellations, ...orders.map((values) => ({ table: ORDERS.table, values }))];
}

/**
 * Returns deletions for the rows of a worker, if it is removed. If iad-2 was removed today, yesterday's checkpoint still has its
 * machines. Those machines would count as healthy again as soon as a new host took the name iad-2.
 */
export function deletionsForRemovedWorker(database: ReplicatedDatabase, worker: string): RowWrite[] {
  const { removal } = database.orders.of(worker);
  if (removal === undefined) return [];
  const rowsBeforeRemoval = database.workerRows.of(worker).filter(({ hlc }) => hlcToMs(hlc) <= removal.atMs);
  return rowsBeforeRemoval.map(deletionOf);
}
