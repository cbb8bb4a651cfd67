/**
 * Maps node ids to worker names, such as `iad-2`. Machine rows name their worker, while the membership protocol knows
 * only node ids, so agents need this mapping to tell whether a machine's worker is running. Membership datagrams have
 * no room for the name, so each node writes it to a replicated table, which this class caches in memory.
 */
import type { NodeId, RowWrite } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { NAME_RECORDS } from "../records/cluster-records.ts";
import { rowsTable } from "./layout.ts";
import { parseSystemTable } from "./schema.ts";
import type { TableSchema } from "./table-schema.ts";

/** A system table, which users cannot write to. */
export const WORKERS_TABLE: TableSchema = parseSystemTable(
  "CREATE TABLE _patina_workers (node TEXT NOT NULL PRIMARY KEY, worker TEXT NOT NULL DEFAULT '')",
);

export const WORKERS_TABLE_NAME = WORKERS_TABLE.name;

/** Selects the worker names that appear in more than one row, for example because a host was replaced. */
export const SHARED_NAMES = `SELECT worker FROM ${rowsTable(WORKERS_TABLE_NAME)} GROUP BY worker HAVING count(*) > 1`;

export class Workers {
  readonly #read: PreparedStatement;
  readonly #currentNames = new Map<NodeId, string>();
  readonly #nodesByName = new Map<string, readonly NodeId[]>();
  /** The nodes' former names, keyed by the primary key of their rows. */
  readonly #former = new Map<string, { readonly node: NodeId; readonly worker: string }>();

  constructor(db: Database) {
    const table = rowsTable(WORKERS_TABLE.name);
    this.#read = db.prepare(`SELECT worker FROM ${table} WHERE node = ?`).pluck();
    const rows = db.prepare(`SELECT node, worker FROM ${table} ORDER BY node`).raw().all() as [string, string][];
    for (const [key, worker] of rows) this.#put(key, worker);
  }

  /** Refreshes the cache. Call it after the row with this key has changed. */
  reload(key: string): void {
    const worker = this.#read.get(key) as string | undefined;
    const previousName = this.#currentNames.get(key);
    if (previousName !== undefined)
      this.#nodesByName.set(
        previousName,
        this.nodesNamed(previousName).filter((node) => node !== key),
      );
    this.#currentNames.delete(key);
    this.#former.delete(key);
    if (worker !== undefined) this.#put(key, worker);
  }

  /** Returns each node's current worker name. The map is live, so it reflects later changes. */
  all(): ReadonlyMap<NodeId, string> {
    return this.#currentNames;
  }

  /** Returns the nodes whose current worker name is `worker`. */
  nodesNamed(worker: string): readonly NodeId[] {
    return this.#nodesByName.get(worker) ?? [];
  }

  /** The names that nodes had before their present ones. */
  formerNames(): { readonly node: NodeId; readonly worker: string }[] {
    return [...this.#former.values()];
  }

  /** Returns the writes that set a node's worker name and record its former name. There are none if it is unchanged. */
  buildNameWrites(node: NodeId, worker: string): RowWrite[] {
    const previousName = this.all().get(node);
    if (previousName === worker) return [];
    const former =
      previousName === undefined
        ? []
        : [{ node: NAME_RECORDS.formerName.key.of(node, previousName), worker: previousName }];
    return [{ node, worker }, ...former].map((values) => ({ table: WORKERS_TABLE.name, values }));
  }

  /** Caches a row. Its key is the node id for a current name, and `<node>/<name>` for a former name. */
  #put(key: string, worker: string): void {
    const [node] = NAME_RECORDS.formerName.key.partsIn(key) ?? [];
    if (node !== undefined) {
      this.#former.set(key, { node, worker });
      return;
    }
    this.#currentNames.set(key, worker);
    this.#nodesByName.set(worker, this.nodesNamed(worker).concat(key).sort());
  }
}
