/** Writes rows over HTTP with as little client work as possible, since the client's time is part of the result. */
import { Agent, request } from "node:http";

/**
 * More rows than writes in one turn. A write may overtake another one on a new connection. If both changed the same row, the
 * subscriber would see only one of them, and the benchmark would wait in vain.
 */
export const PUT_ROWS = 5000;
const CONNECTIONS = 64;
/** The server closes connections that were idle for 5 s, so a request at that moment would fail. This closes them earlier. */
const UNUSED_MS = 3000;

export class MachinePuts {
  readonly #connections = new Agent({ keepAlive: true, maxSockets: CONNECTIONS, timeout: UNUSED_MS });
  readonly #order: { readonly hostname: string; readonly port: string; readonly path: string };

  /** `url` is the API of an agent. */
  constructor(url: string, path = "/v1/tables/machines/rows") {
    const { hostname, port } = new URL(url);
    this.#order = { hostname, port, path };
  }

  /** Resolves once the agent has acknowledged the row. */
  async put(row: object): Promise<void> {
    const body = JSON.stringify(row);
    const headers = { "content-type": "application/json", "content-length": body.length };
    const order = {
      ...this.#order,
      method: "PUT",
      agent: this.#connections,
      headers,
    };
    await new Promise<void>((resolve, reject) => {
      const put = request(order, (response) => {
        response.resume().once("end", () => {
          if (response.statusCode === 200) resolve();
          else reject(new Error(`a put was answered with ${response.statusCode}`));
        });
      });
      put.once("error", reject).end(body);
    });
  }

  close(): void {
    this.#connections.destroy();
  }
}
