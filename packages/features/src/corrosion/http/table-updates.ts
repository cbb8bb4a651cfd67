/**
 * Imitates `/v1/updates/:table` of Corrosion, Fly.io's replicated SQLite service. The route streams the primary key of
 * every row that changes in a table. A stream starts at the time of the request: it sends no initial rows, and cannot
 * be resumed.
 */
import type { ChangedRow } from "@patina/base";
import { typedCellsText } from "@patina/queries";
import { asUuid, shortId } from "../ids.ts";
import type { CorrosionAgent } from "../ports.ts";
import { type Exchange, jsonHttpError, overloaded, type Response } from "./exchange.ts";

export class TableUpdates {
  readonly #agent: CorrosionAgent;
  /** For each table, the open response streams and the functions that unregister them. */
  readonly #clients = new Map<string, Map<Response, () => void>>();
  #streamCount = 0;

  constructor(agent: CorrosionAgent) {
    this.#agent = agent;
  }

  follow(exchange: Exchange, table: string): void {
    const { updateClientsMax, keepAliveMs } = this.#agent.limits;
    if (!this.#agent.tables().includes(table)) throw jsonHttpError(400, `table not found in schema: ${table}`);
    if (this.#streamCount >= updateClientsMax) throw overloaded();
    exchange.begin({ "corro-query-id": asUuid(shortId(this.#agent.origin() + table)) });
    const { response, disconnected } = exchange;
    const clients = this.#clients.get(table) ?? new Map<Response, () => void>();
    const keepAlive = setInterval(() => response.write(" "), keepAliveMs);
    const forget = (): void => {
      if (!clients.delete(response)) return;
      clearInterval(keepAlive);
      this.#streamCount--;
      if (clients.size === 0) this.#clients.delete(table);
    };
    this.#streamCount++;
    this.#clients.set(table, clients.set(response, forget));
    disconnected.addEventListener("abort", forget);
  }

  onChanged(rows: readonly ChangedRow[]): void {
    const texts = new Map<string, string>();
    for (const { table, kind, key } of rows) {
      if (!this.#clients.has(table)) continue;
      const line = `{"notify":["${kind === "delete" ? "delete" : "update"}",${typedCellsText(key)}]}\n`;
      texts.set(table, (texts.get(table) ?? "") + line);
    }
    for (const [table, text] of texts) {
      for (const response of this.#clients.get(table)?.keys() ?? []) {
        if (response.writableLength <= this.#agent.limits.updateBytesMax) response.write(text);
        else this.#end(table, response, "lagged: too many updates are waiting for this client; read the table again");
      }
    }
  }

  /** Ends the streams of tables that the schema no longer has. */
  onNewSchema(): void {
    for (const [table, clients] of this.#clients) {
      if (this.#agent.tables().includes(table)) continue;
      for (const response of clients.keys()) this.#end(table, response, `table not found in schema: ${table}`);
    }
  }

  #end(table: string, response: Response, error: string): void {
    const forget = this.#clients.get(table)?.get(response);
    forget?.();
    response.end(`${JSON.stringify({ error })}\n`);
  }
}
