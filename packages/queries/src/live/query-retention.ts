/**
 * Counts the clients of each live query (a SQL subscription), and retires a query that has none. So that its clients
 * can reconnect and resume, that takes two steps. After `awakeMs`, the query becomes _dormant_: it is no longer
 * updated, and its rows stay only on disk. After `idleMs`, it is closed. A new client cancels both timers.
 */
import type { LiveQueries } from "../engine/live-queries.ts";
import type { LiveQueriesConfig } from "./config.ts";

interface QueryUse {
  clients: number;
  readonly lastCaller: string;
  /** They run only while the query has no clients. */
  timers: readonly NodeJS.Timeout[];
}

export const NO_CALLER = "";

export class QueryRetention {
  readonly #live: LiveQueries;
  readonly #config: LiveQueriesConfig;
  readonly #useById = new Map<string, QueryUse>();

  constructor(live: LiveQueries, config: LiveQueriesConfig) {
    this.#live = live;
    this.#config = config;
    // The queries from before a restart have no clients yet.
    for (const { id } of live.list()) {
      this.#useById.set(id, { clients: 0, lastCaller: NO_CALLER, timers: this.#retireLater(id) });
    }
  }

  has(id: string): boolean {
    return this.#useById.has(id);
  }

  lastCaller(id: string): string {
    return this.#useById.get(id)?.lastCaller ?? NO_CALLER;
  }

  addClient(id: string, caller: string): void {
    const use = this.#useById.get(id);
    use?.timers.forEach(clearTimeout);
    this.#useById.set(id, { clients: (use?.clients ?? 0) + 1, lastCaller: caller, timers: [] });
    this.#live.callers.hold(id, caller); // Counts the query towards the caller's fair share of the limits.
  }

  removeClient(id: string, caller: string): void {
    this.#live.callers.release(id, caller);
    const use = this.#useById.get(id);
    if (use === undefined) return; // The query has already ended.
    use.clients--;
    if (use.clients > 0) return;
    use.timers = this.#retireLater(id);
    // A query that has had no result yet cannot be resumed, so it is closed at once.
    this.#live.closeIfNew(id);
  }

  /** Frees the memory of the queries without clients, without waiting for their timers. */
  makeUnusedDormant(exceptId: string | undefined): void {
    for (const [id, { clients }] of this.#useById) if (clients === 0 && id !== exceptId) this.#live.makeDormant(id);
  }

  forget(id: string): void {
    this.#useById.get(id)?.timers.forEach(clearTimeout);
    this.#useById.delete(id);
  }

  #retireLater(id: string): NodeJS.Timeout[] {
    const { awakeMs, idleMs } = this.#config;
    return [setTimeout(() => this.#live.makeDormant(id), awakeMs), setTimeout(() => this.#live.close(id), idleMs)];
  }
}
