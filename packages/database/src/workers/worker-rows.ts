/**
 * Finds a worker's rows and the host that each row belongs to, and builds the writes that delete a row or take it over.
 * Several hosts can use one worker name in succession, and removing an old host must not delete its successor's rows.
 *
 * For example, host A is `iad-3` until host B takes the name over at 10:00. A row that A wrote stays A's. If a third
 * host wrote a row for `iad-3`, the row's timestamp (`hlc`) decides: the row is A's before 10:00, and B's afterwards.
 */
import { hlcToMs, originNode, type RowWrite, type SqlValue } from "@patina/base";
import { claimantsOfRow, hostOfRow, hostsOf, type NamedHost } from "@patina/endpoints";
import type { DatabaseContext } from "../engine.ts";
import { encodeKey } from "../rows/row-codec.ts";
import type { Clock } from "../rows/row-clock.ts";
import type { StoredRow, TableRows } from "../rows/rows.ts";
import type { WorkerOrders } from "../tables/orders.ts";
import type { Workers } from "../tables/workers.ts";
import { findRowsOfWorker, type FoundRow, hasRowChangedAfter } from "./worker-tables.ts";
import { writableValuesByColumn } from "./writable-values.ts";

export interface WorkerRow extends Pick<FoundRow, "table" | "key" | "keyValues" | "hlc"> {
  /** The node ids, normally one, of the host that the row belongs to. Empty if no agent has ever had the name. */
  readonly nodes: readonly string[];
  /**
   * The node ids of every host that the row's writer may have meant. A third host that writes at 10:05 may not have
   * heard of B yet. For its row, `nodes` has only B, but `claimants` has both A and B.
   */
  readonly claimants: readonly string[];
}

export class WorkerRows {
  readonly #context: DatabaseContext;
  readonly #workerNames: Workers;
  readonly #adminState: WorkerOrders;

  constructor(context: DatabaseContext, workerNames: Workers, adminState: WorkerOrders) {
    this.#context = context;
    this.#workerNames = workerNames;
    this.#adminState = adminState;
  }

  /** Returns the hosts that have used this worker name, oldest first. */
  hosts(worker: string): NamedHost[] {
    return hostsOf(this.#adminState.of(worker), this.#workerNames.nodesNamed(worker));
  }

  /** Returns the worker's rows in all tables. */
  of(worker: string): WorkerRow[] {
    const hosts = this.hosts(worker);
    return findRowsOfWorker(this.#context, worker).map(({ table, key, keyValues, hlc, origin }) => {
      const writer = this.#writerNode(origin);
      const claimants = claimantsOfRow(hosts, writer, hlcToMs(hlc)).flatMap((host) => host.nodes);
      const nodes = hostOfRow(hosts, writer, hlcToMs(hlc))?.nodes ?? [];
      return { table, key, keyValues, hlc, nodes, claimants };
    });
  }

  /** Converts `origin`, the local number by which a row names its writer, to the writer's node id. */
  #writerNode(origin: number): string {
    return originNode(this.#context.origins.originOf(origin));
  }

  /** Whether a row with our worker name belongs to this host, given its last write. */
  isOwn(lastWrite: Pick<Clock, "hlc" | "origin">): boolean {
    const { node, worker } = this.#context.owners.self;
    const host = hostOfRow(this.hosts(worker), this.#writerNode(lastWrite.origin), hlcToMs(lastWrite.hlc));
    return host?.nodes.includes(node) ?? false;
  }

  /** Whether a row has our worker name, but belongs to another host. */
  isFromOtherHost(table: TableRows, key: readonly SqlValue[], row: Pick<StoredRow, "values" | "clock">): boolean {
    const { worker } = this.#context.owners.self;
    const lastWrite = row.clock;
    if (lastWrite === undefined) return false;
    const isOnlyHostWithName = this.#workerNames.nodesNamed(worker).length < 2;
    if (isOnlyHostWithName) return false;
    return table.workerOf(key, row.values) === worker && !this.isOwn(lastWrite);
  }

  /**
   * Returns a write with which this host takes over a predecessor's row, or undefined if the row is gone. It writes the
   * same values again, which makes this host the row's last writer. `unlessAfter` skips a row that has changed since.
   */
  buildTakeoverWrite({ table, keyValues, hlc }: WorkerRow): RowWrite | undefined {
    const tableRows = this.#context.engine.rows.get(table);
    const row = this.#context.guard.read(() => tableRows?.read(keyValues, encodeKey(keyValues)));
    if (tableRows === undefined || row === undefined) return undefined;
    return { table, values: writableValuesByColumn(tableRows, keyValues, row.values), unlessAfter: hlc };
  }

  /**
   * Whether the row's last change is newer than every write received from other agents. No such writes arrive while
   * this agent is isolated, so this finds the rows that it changed during its isolation, even after a restart.
   */
  wasChangedWhileIsolated(primaryKey: string): boolean {
    const exceptNode = this.#context.owners.self.node;
    const lastWriteByOthers = this.#context.origins.latestTimestamp(exceptNode);
    return hasRowChangedAfter(this.#context, primaryKey, lastWriteByOthers);
  }
}

/** Returns a write that deletes a row, unless the row has changed since it was read. */
export function deletionOf({ table, key, hlc }: WorkerRow): RowWrite {
  // `asOwner` deletes the row on its owner's behalf. Taking the row over would be a change of owner, and the tombstone
  // of a row that has changed its owner is never purged.
  return { table, values: key, deleted: true, asOwner: true, unlessAfter: hlc };
}
