/**
 * Tells the clients of live queries (SQL subscriptions) when their rows are consistent. Suppose that one transaction
 * deletes an app's only instance and inserts its replacement. The two changes may reach a proxy separately, and in
 * between it would see no instance. The proxy can therefore wait for a _mark_, the line `{"mark":true}`, which says
 * that its rows equal the query's result at one commit.
 *
 * This class remembers which clients are owed a mark. Its callers send the marks after a query has run in full, or once
 * all changed rows have been reread. Before that, the rows may come from different commits.
 */
import type { LiveClient } from "./client.ts";

const MARK = '{"mark":true}\n';

export class MarkWaiters {
  /** The waiting clients of each query id, and since when the first of them has been waiting. */
  readonly #waiting = new Map<string, { readonly sinceMs: number; readonly clients: Set<LiveClient> }>();

  get hasWaiters(): boolean {
    return this.#waiting.size > 0;
  }

  /** Notes that a client has been sent lines which no mark has followed yet. */
  add(id: string, client: LiveClient, nowMs: number): void {
    const waiting = this.#waiting.get(id) ?? { sinceMs: nowMs, clients: new Set() };
    waiting.clients.add(client);
    this.#waiting.set(id, waiting);
  }

  forget(id: string, client: LiveClient): void {
    const clients = this.#waiting.get(id)?.clients;
    clients?.delete(client);
    if (clients?.size === 0) this.#waiting.delete(id);
  }

  send(id: string): void {
    const clients = this.#waiting.get(id)?.clients ?? [];
    this.#waiting.delete(id);
    // A mark counts as 0 lines and 0 bytes towards the limits of the client's queue.
    for (const client of clients) client.push(MARK, 0, 0);
  }

  /** Sends marks for all queries except those with these ids, which are still recomputing their result. */
  sendExcept(running: readonly string[]): void {
    const excepted = new Set(running);
    for (const id of this.#waiting.keys()) if (!excepted.has(id)) this.send(id);
  }

  /** The queries with a client that has waited since this time or longer. */
  queriesWaitingSince(sinceMs: number): string[] {
    return [...this.#waiting].flatMap(([id, waiting]) => (waiting.sinceMs <= sinceMs ? [id] : []));
  }
}
