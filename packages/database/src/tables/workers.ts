/**
 * The worker of each node, in a replicated row that the node writes itself. Members of the region find out from it whether a machine's
 * worker runs. Membership datagrams have no room for the name.
 */
import { must, type NodeId, type RowWrite } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { NAME_RECORDS } from "../records/cluster-records.js";
import { rowsTable } from "./layout.js";
import { parseSchema, type TableSchema } from "./schema.js";

/** Only the engine writes these rows. Users may not name the table. */
export const WORKERS_TABLE: TableSchema = must(
  parseSchema("CREATE TABLE _patina_workers (node TEXT NOT NULL PRIMARY KEY, worker TEXT NOT NULL DEFAULT '')", true)
    .tables[0],
  "a table",
);

export const WORKERS_TABLE_NAME = WORKERS_TABLE.name;

export const SHARED_NAMES = `SELECT worker FROM ${rowsTable(WORKERS_TABLE_NAME)} GROUP BY worker HAVING count(*) > 1`;

export class Workers {
  readonly #read: PreparedStatement;
  readonly #present = new Map<NodeId, string>();
  readonly #nodesByName = new Map<string, readonly NodeId[]>();
  /** By the key of their rows. */
  readonly #former = new Map<string, { readonly node: NodeId; readonly worker: string }>();

  constructor(db: Database) {
    const table = rowsTable(WORKERS_TABLE.name);
    this.#read = db.prepare(`SELECT worker FROM ${table} WHERE node = ?`).pluck();
    const rows = db.prepare(`SELECT node, worker FROM ${table} ORDER BY node`).raw().all() as [string, string][];
    for (const [key, worker] of rows) this.#put(key, worker);
  }

  /** Call it after the row with this key has changed. */
  reload(key: string): void {
    const worker = this.#read.get(key) as string | undefined;
    const before = this.#present.get(key);
    if (before !== undefined)
      this.#nodesByName.set(
        before,
        this.nodesNamed(before).filter((node) => node !== key),
      );
    this.#present.delete(key);
    this.#former.delete(key);
    if (worker !== undefined) this.#put(key, worker);
  }

  /** By node. The map follows later changes. */
  all(): ReadonlyMap<NodeId, string> {
    return this.#present;
  }

  /** The nodes that `all` gives this name. */
  nodesNamed(worker: string): readonly NodeId[] {
    return this.#nodesByName.get(worker) ?? [];
  }

  /** The names that nodes had before their present ones. */
  formerNames(): { readonly node: NodeId; readonly worker: string }[] {
    return [...this.#former.values()];
  }

  /** The writes that name a node's worker; none if it is known already. */
  naming(node: NodeId, worker: string): RowWrite[] {
    const before = this.all().get(node);
    if (before === worker) return [];
    const former = before === undefined ? [] : [{ node: NAME_RECORDS.formerName.key.of(node, before), worker: before }];
    return [{ node, worker }, ...former].map((values) => ({ table: WORKERS_TABLE.name, values }));
  }

  #put(key: string, worker: string): void {
    const [node] = NAME_RECORDS.formerName.key.partsIn(key) ?? [];
    if (node !== undefined) return void this.#former.set(key, { node, worker });
    this.#present.set(key, worker);
    this.#nodesByName.set(worker, this.nodesNamed(worker).concat(key).sort());
  }
}
