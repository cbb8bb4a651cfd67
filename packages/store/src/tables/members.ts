/**
 * The members whose copies count. Each node enlists itself and its database id in a replicated row, before it sends
 * anything else. Deletions that all of these copies hold may be forgotten. A node that is gone for good must be
 * evicted, since the others would wait for it for ever. If it returns, it finds itself evicted, and starts with an
 * empty database and a new id.
 */
import { type DbId, type Hlc, must, type NodeId, type OriginId, originId, type RowWrite } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { rowsTable } from "./layout.js";
import { parseSchema, type TableSchema } from "./schema.js";

/** Only the engine writes these rows. Users may not name the table. */
export const MEMBERS_TABLE: TableSchema = must(
  parseSchema(
    `CREATE TABLE _patina_members (
      node TEXT NOT NULL PRIMARY KEY,
      db TEXT NOT NULL DEFAULT '',
      evicted INTEGER NOT NULL DEFAULT 0)`,
    true,
  ).tables[0],
  "a table",
);

interface Enlisted {
  readonly db: DbId;
  readonly isEvicted: boolean;
  /** How often the eviction was written. */
  readonly evictions: bigint;
  /** The stamp of this row. */
  readonly hlc: Hlc;
}

export class Members {
  readonly #read: PreparedStatement;
  readonly #self: { readonly node: NodeId; db: DbId };
  #byNode: ReadonlyMap<NodeId, Enlisted> = new Map();
  #copies: readonly OriginId[] = [];

  constructor(db: Database, self: { readonly node: NodeId; readonly db: DbId }) {
    this.#read = db
      .prepare(`SELECT node, db, evicted, _patina_hlc AS hlc FROM ${rowsTable(MEMBERS_TABLE.name)} ORDER BY node`)
      .safeIntegers(true);
    this.#self = { ...self };
    this.reload();
  }

  /** Sets this node's new database id. */
  rename(db: DbId): void {
    this.#self.db = db;
  }

  /** Call it after rows of the table have changed. */
  reload(): void {
    const rows = this.#read.all() as { node: NodeId; db: DbId; evicted: bigint; hlc: Hlc }[];
    this.#byNode = new Map(
      rows.map(({ node, db, evicted, hlc }) => [node, { db, isEvicted: evicted !== 0n, evictions: evicted, hlc }]),
    );
    this.#copies = rows.flatMap(({ node, db, evicted }) => (evicted === 0n ? [originId(node, db)] : []));
  }

  /** The nodes whose copies count, whether they are up or not. */
  roster(): NodeId[] {
    return [...this.#byNode].flatMap(([node, { isEvicted }]) => (isEvicted ? [] : [node]));
  }

  /** The copies that count: the enlisted databases of these nodes. */
  copies(): readonly OriginId[] {
    return this.#copies;
  }

  /** The node's row, evicted or not. */
  enlisted(node: NodeId): Enlisted | undefined {
    return this.#byNode.get(node);
  }

  /** Whether the others evicted this database. It must not be used any more. */
  get isSelfEvicted(): boolean {
    const { node, db } = this.#self;
    const known = this.#byNode.get(node);
    return known?.isEvicted === true && known.db === db;
  }

  /** Whether the node was evicted with this database. Its versions are no longer accepted from the node itself. */
  isEvicted(node: NodeId, origin: OriginId): boolean {
    const known = this.#byNode.get(node);
    return known?.isEvicted === true && origin === originId(node, known.db);
  }

  /** Whether the node is evicted and has not enlisted again. Nothing is accepted from it. */
  isNodeEvicted(node: NodeId): boolean {
    return this.#byNode.get(node)?.isEvicted === true;
  }

  /** The write that enlists this node; undefined if it is enlisted. */
  enlistment(): RowWrite | undefined {
    const { node, db } = this.#self;
    if (this.#byNode.get(node)?.db === db) return undefined;
    return { table: MEMBERS_TABLE.name, values: { node, db, evicted: 0n } };
  }

  /** The write that evicts a node; undefined if the node is unknown or evicted already. */
  eviction(node: NodeId): RowWrite | undefined {
    const known = this.#byNode.get(node);
    if (known === undefined || known.isEvicted) return undefined;
    return { table: MEMBERS_TABLE.name, values: { node, db: known.db, evicted: 1n } };
  }

  /** The write that repeats a node's eviction in a new version; undefined if the node is not evicted. */
  repeatEviction(node: NodeId): RowWrite | undefined {
    const known = this.#byNode.get(node);
    if (known?.isEvicted !== true) return undefined;
    return { table: MEMBERS_TABLE.name, values: { node, db: known.db, evicted: known.evictions + 1n } };
  }
}
