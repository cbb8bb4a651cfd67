/**
 * The worker of each node, in a replicated row that the node writes itself. Members of the region find out from it whether a machine's
 * worker runs. Membership datagrams have no room for the name.
 */
import { must, type NodeId, type RowWrite } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { rowsTable } from "./layout.js";
import { parseSchema, type TableSchema } from "./schema.js";

/** Only the engine writes these rows. Users may not name the table. */
export const WORKERS_TABLE: TableSchema = must(
  parseSchema("CREATE TABLE _patina_workers (node TEXT NOT NULL PRIMARY KEY, worker TEXT NOT NULL DEFAULT '')", true)
    .tables[0],
  "a table",
);

export class Workers {
  readonly #read: PreparedStatement;

  constructor(db: Database) {
    this.#read = db.prepare(`SELECT node, worker FROM ${rowsTable(WORKERS_TABLE.name)} ORDER BY node`).raw();
  }

  /** By node. */
  all(): ReadonlyMap<NodeId, string> {
    return new Map(this.#read.all() as [NodeId, string][]);
  }

  /** The write that names a node's worker; undefined if it is known already. */
  naming(node: NodeId, worker: string): RowWrite | undefined {
    return this.all().get(node) === worker ? undefined : { table: WORKERS_TABLE.name, values: { node, worker } };
  }
}
