/**
 * The options for opening a `ReplicatedDatabase`, the SQLite file that holds an agent's replica. They say where the
 * file is, which cluster and node it belongs to, and which schema it starts with.
 */
import type { ClusterId, DbId, NodeId } from "@patina/base";
import type { RowWatch } from "./apply/change-applier.ts";
import type { DatabaseLimits } from "./sqlite/limits.ts";

export interface DatabaseOptions {
  readonly path: string;
  readonly cluster: ClusterId;
  readonly node: NodeId;
  /** This agent's worker name, as it appears in the owner column of its rows. Defaults to the node id. */
  readonly worker?: string;
  /**
   * Generates a database id. A file that is new, restored or taken from another node gets a new id, so that it never
   * reuses version numbers that were issued under the old one.
   */
  readonly newDbId: () => DbId;
  /**
   * Identifies where the database runs, so that a clone can be detected. The text must differ between a database and
   * its copies, and should seldom change across restarts.
   */
  readonly place?: string;
  /**
   * The text of the schema files, or a function that reads it. If it is unreadable or invalid, a new database fails to
   * open, while an existing database keeps its current schema.
   */
  readonly schemaSql: string | (() => string);
  readonly limits?: DatabaseLimits;
  /**
   * The length of the write-ahead log, in pages, at which a commit also writes the log back to the database. Use 0 if a
   * background thread does that instead.
   */
  readonly walAutocheckpointPages?: number;
  /** Called before each remote row is merged, so that a watchdog can name the row if the merge never ends. */
  readonly onRow?: RowWatch;
}
