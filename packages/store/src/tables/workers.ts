/**
 * The worker of each node, in a replicated row that the node writes itself. Members of the region find out from it whether a machine's
 * worker runs. Membership datagrams have no room for the name.
 *
 * The row `NODE/NAME` keeps a name that the node had before. Earlier releases take it for an evicted agent, whose worker is down.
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

export const WORKERS_TABLE_NAME = WORKERS_TABLE.name;

export class Workers {
  readonly #read: PreparedStatement;

  constructor(db: Database) {
    this.#read = db.prepare(`SELECT node, worker FROM ${rowsTable(WORKERS_TABLE.name)} ORDER BY node`).raw();
  }

  /** By node. */
  all(): ReadonlyMap<NodeId, string> {
    return new Map(this.#rows().filter(([node]) => !node.includes("/")));
  }

  /** The names that nodes had before their present ones. */
  formerNames(): { readonly node: NodeId; readonly worker: string }[] {
    return this.#rows().flatMap(([key, worker]) =>
      key.includes("/") ? [{ node: key.slice(0, key.indexOf("/")), worker }] : [],
    );
  }

  /** The writes that name a node's worker; none if it is known already. */
  naming(node: NodeId, worker: string): RowWrite[] {
    const before = this.all().get(node);
    if (before === worker) return [];
    const former = before === undefined ? [] : [{ node: `${node}/${before}`, worker: before }];
    return [{ node, worker }, ...former].map((values) => ({ table: WORKERS_TABLE.name, values }));
  }

  #rows(): [string, string][] {
    return this.#read.all() as [string, string][];
  }
}
