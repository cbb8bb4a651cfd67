/**
 * The clients that wait for a mark: a line which says that their rows are the query's result at one commit. That holds after a whole
 * run. After updates by key it holds only if no key is left, since a key's row is read as it is now, and may be of a later commit.
 */
import type { LiveClient } from "./client.js";

const MARK = '{"mark":true}\n';

export class MarkWaiters {
  /** By query. */
  readonly #owed = new Map<string, { readonly sinceMs: number; readonly clients: Set<LiveClient> }>();

  get isOwed(): boolean {
    return this.#owed.size > 0;
  }

  /** The client has got lines that no mark follows yet. */
  owe(id: string, client: LiveClient, nowMs: number): void {
    const owed = this.#owed.get(id) ?? { sinceMs: nowMs, clients: new Set() };
    owed.clients.add(client);
    this.#owed.set(id, owed);
  }

  forget(id: string, client: LiveClient): void {
    const clients = this.#owed.get(id)?.clients;
    clients?.delete(client);
    if (clients?.size === 0) this.#owed.delete(id);
  }

  send(id: string): void {
    const clients = this.#owed.get(id)?.clients ?? [];
    this.#owed.delete(id);
    for (const client of clients) client.push(MARK, 0, 0);
  }

  sendExcept(running: readonly string[]): void {
    const excepted = new Set(running);
    for (const id of this.#owed.keys()) if (!excepted.has(id)) this.send(id);
  }

  /** The queries with a client that has waited since this time or longer. */
  owedSince(sinceMs: number): string[] {
    return [...this.#owed].flatMap(([id, owed]) => (owed.sinceMs <= sinceMs ? [id] : []));
  }
}
