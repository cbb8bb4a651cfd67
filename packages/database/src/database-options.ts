/** Options of a store. */
import type { ClusterId, DbId, NodeId } from "@patina/base";
import type { RowWatch } from "./apply/remote-applier.js";
import type { StoreLimits } from "./sqlite/limits.js";

export interface StoreOptions {
  readonly path: string;
  readonly cluster: ClusterId;
  readonly node: NodeId;
  /** The worker that this store writes for, as owner columns name it. Default: the node's id. */
  readonly worker?: string;
  /** Called if the file is new, restored or another node's, so that no version is ever issued twice. */
  readonly newDbId: () => DbId;
  /** Any text that differs between a database and its copies, and seldom between two starts of one database. */
  readonly place?: string;
  /** The schema files' text, or a function that reads it. Only a new database fails to open if it is unreadable or invalid. */
  readonly schemaSql: string | (() => string);
  readonly limits?: StoreLimits;
  /**
   * Pages in the write-ahead log at which a commit also checkpoints it; 0 leaves that to `checkpointWal` in another
   * thread.
   */
  readonly walAutocheckpointPages?: number;
  /** Called before each remote row is merged, so that a watchdog can name the row if the merge never ends. */
  readonly onRow?: RowWatch;
}
