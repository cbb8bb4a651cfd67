/**
 * Decides which worker names the next refresh evaluates. A refresh recomputes which workers are up. A region remembers
 * every host that it has ever had, so a refresh covers only the names that are in use or whose records have changed.
 * For example, a worker that was evicted last year is evaluated once at startup, and is then skipped.
 */
import type { ChangedRow } from "@patina/base";
import { recordKindOf, MEMBERS_TABLE_NAME, ORDER_RECORDS, ORDERS, WORKERS_TABLE_NAME } from "@patina/database";
import type { HostAgent } from "./host-agent.js";

/** The agents that one refresh covers. */
export interface AgentSelection {
  /** The node ids of the current members, including this agent. */
  readonly roster: ReadonlySet<string>;
  readonly workers: ReadonlySet<string>;
  /** The names that renamed nodes had before. */
  readonly formerNames: readonly { readonly node: string; readonly worker: string }[];
}

export class RefreshScope {
  readonly #daemon: Pick<HostAgent, "database" | "nodeId">;
  /** The names that the next refresh evaluates. A name stays across refreshes, until `skipUntilChanged` deletes it. */
  readonly #namesToEvaluate = new Set<string>();
  #hasChangedNodes = false;

  constructor(daemon: Pick<HostAgent, "database" | "nodeId">) {
    this.#daemon = daemon;
  }

  /** Whether a node's gossip state or records have changed since the last refresh began. */
  get hasChangedNodes(): boolean {
    return this.#hasChangedNodes;
  }

  /** Adds the names that are in use, and returns what this refresh covers. */
  beginRefresh(): AgentSelection {
    const { database, nodeId } = this.#daemon;
    this.#hasChangedNodes = false;
    const roster = new Set([...database.members.roster(), nodeId]);
    const formerNames = database.workers.formerNames();
    for (const node of roster) this.#includeWorkerOf(node);
    for (const { worker } of formerNames) this.#namesToEvaluate.add(worker);
    // The loop over the roster misses this agent's name until this node has recorded it. If an earlier host's node is
    // recorded under that name, evaluate the name anyway.
    const ownWorker = database.owners.self.worker;
    if (database.workers.nodesNamed(ownWorker).length > 0) this.#namesToEvaluate.add(ownWorker);
    return { roster, workers: this.#namesToEvaluate, formerNames };
  }

  includeAll(): void {
    for (const worker of this.#daemon.database.workers.all().values()) this.#namesToEvaluate.add(worker);
  }

  skipUntilChanged(worker: string): void {
    this.#namesToEvaluate.delete(worker);
  }

  noteChangedRow({ table, key }: ChangedRow): void {
    if (table === MEMBERS_TABLE_NAME || table === WORKERS_TABLE_NAME) {
      // In these two tables, the first part of each record's key is a node id.
      const recordKey = String(key[0]);
      const keyParts = recordKindOf(table, recordKey)?.key.partsIn(recordKey);
      this.noteChangedNode(keyParts?.[0] ?? "");
    } else if (table === ORDERS.table) {
      // An order is an administrative record about a worker, such as a drain.
      const [worker, orderKind] = key;
      if (orderKind === "removal") this.#namesToEvaluate.add(String(worker));
    }
  }

  noteChangedNode(node: string): void {
    this.#includeWorkerOf(node);
    this.#hasChangedNodes = true;
  }

  #includeWorkerOf(node: string): void {
    const worker = this.#daemon.database.workers.all().get(node);
    if (worker !== undefined) this.#namesToEvaluate.add(worker);
  }
}

/**
 * Whether a changed row affects which agent represents a worker, or for how long. Such a row records a node's worker
 * name, a removal, a transfer to another region, or a `tenure` (when a host got its name).
 */
export function affectsWorkerNames({ table, key }: ChangedRow): boolean {
  if (table === WORKERS_TABLE_NAME) return true;
  if (table !== ORDERS.table) return false;
  const orderKind = String(key[1]);
  const { removal, transfer, tenure } = ORDER_RECORDS;
  // `partsIn` returns undefined unless the key belongs to that kind of record.
  return [removal, transfer, tenure].some((record) => record.key.partsIn(orderKind) !== undefined);
}
