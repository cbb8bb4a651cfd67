/** Transactions, queries and subscriptions over HTTP/1.1, which Patina and Corrosion take alike, with little work in the client. */
import { Agent, type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";

export type SqlStatement = readonly [sql: string, params: readonly (string | number)[]];

const CONNECTIONS = 64;
/** Shorter than any server keeps an idle connection, so that no request meets one that is being closed. */
const UNUSED_MS = 3000;

export class SqlClient {
  readonly #url: URL;
  readonly #requests = new Agent({ keepAlive: true, maxSockets: CONNECTIONS, timeout: UNUSED_MS });
  readonly #streams = new Agent();

  constructor(url: string) {
    this.#url = new URL(url);
  }

  async transact(statements: readonly SqlStatement[]): Promise<void> {
    await text(await this.#post("/v1/transactions", statements, this.#requests));
  }

  async rows(statement: SqlStatement): Promise<unknown[][]> {
    const lines = (await text(await this.#post("/v1/queries", statement, this.#requests))).trim().split("\n");
    return lines
      .map((line) => JSON.parse(line) as { row?: [number, unknown[]] })
      .flatMap(({ row }) => (row ? [row[1]] : []));
  }

  /** The text of a subscription, as it arrives. */
  async stream(statement: SqlStatement, query = ""): Promise<IncomingMessage> {
    return this.#post(`/v1/subscriptions${query}`, statement, this.#streams);
  }

  /** Resolves after the first rows. Then `onSeen` gets the last cell of each changed row. */
  async follow(statement: SqlStatement, onSeen: (n: number) => void): Promise<void> {
    const stream = await this.stream(statement);
    let rest = "";
    await new Promise((resolve, reject) => {
      stream.on("error", reject).on("end", () => reject(new Error("a subscription ended")));
      stream.on("data", (piece: string) => {
        const lines = (rest + piece).split("\n");
        rest = lines.pop() ?? "";
        for (const line of lines) {
          const { change, eoq } = JSON.parse(line) as { change?: [string, number, unknown[]]; eoq?: unknown };
          if (eoq !== undefined) resolve(eoq);
          if (change !== undefined) onSeen(Number(change[2].at(-1)));
        }
      });
    });
  }

  close(): void {
    this.#requests.destroy();
    this.#streams.destroy();
  }

  async #post(path: string, body: unknown, agent: Agent): Promise<IncomingMessage> {
    const order = {
      host: this.#url.hostname,
      port: this.#url.port,
      method: "POST",
      path,
      agent,
      headers: { "content-type": "application/json" },
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(order, resolve).on("error", reject).end(JSON.stringify(body));
    });
    if (response.statusCode === 200) return response.setEncoding("utf8");
    throw new Error(`${path} was answered with ${response.statusCode}: ${await text(response)}`);
  }
}
