/**
 * Remembers when this agent last wrote each machine. A worker whose replica is stale reads its own region through a
 * router. During a network partition, though, the router's list lacks this worker's recent writes, because no other
 * agent has them. The worker uses this record to decide for which machines its own rows take precedence.
 */
import type { Daemon } from "@patina/daemon";
import { monotonicMs } from "@patina/system";
import { LRUCache } from "lru-cache";

/**
 * How many recently written machines are remembered. For any other machine, a stale worker trusts the router's list.
 */
const MACHINES_MAX = 10_000;

export class OwnWrites {
  readonly #daemon: Pick<Daemon, "replica" | "database">;
  readonly #writtenMs = new LRUCache<string, number>({ maxSize: MACHINES_MAX, sizeCalculation: () => 1 });
  readonly #startMs = monotonicMs();

  constructor(daemon: Pick<Daemon, "replica" | "onEvent" | "database">) {
    this.#daemon = daemon;
    daemon.onEvent((event) => {
      if (event.kind !== "changed" || event.source !== "local") return;
      const nowMs = monotonicMs();
      for (const { app, appBefore, key } of event.rows) {
        if (app !== undefined) this.#writtenMs.set(keyOf(app, String(key[0])), nowMs);
        if (appBefore !== undefined && appBefore !== app) this.#writtenMs.set(keyOf(appBefore, String(key[0])), nowMs);
      }
    });
  }

  /** Whether this agent has written the machine since its replica became stale, and its own row takes precedence. */
  wasWrittenWhileStale(app: string, id: string): boolean {
    const { replica, database } = this.#daemon;
    if (!replica.may("prefer-own-writes")) return false;
    const atMs = this.#writtenMs.peek(keyOf(app, id));
    // Until the agent has caught up, its peers may lack all that it has written since its start.
    if (atMs !== undefined && replica.is("behind")) return true;
    const { staleSinceMs } = replica;
    if (staleSinceMs === undefined) return false;
    if (atMs !== undefined) return atMs >= staleSinceMs;
    // A restart during the partition has emptied `#writtenMs`. In that case, ask the database whether the row is newer
    // than every write from other agents, which means that it was written here during the partition.
    return staleSinceMs <= this.#startMs && database.workerRows.wasChangedWhileIsolated(id);
  }
}

function keyOf(app: string, id: string): string {
  return `${app}\0${id}`;
}
