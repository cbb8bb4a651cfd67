/** Clients of every listener of one agent. They count each failure, and only the resolver retries, after silence. */
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { Agent, get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { connect } from "@patina/client";
import { DNS_DOMAIN, type Host, withoutTls, XdsClient } from "@patina/testkit";

/** Leaves the agent some of a small computer's time. */
const PAUSE_MS = 40;
/** The defaults of glibc. A resolver of Node that has had fast answers gives up much sooner. */
const LIKE_GLIBC = { timeout: 5000, tries: 2 };

export class BusyClients {
  /** By client and message, how often a request has failed since the last `takeFailures`. */
  #failures: Record<string, number> = {};
  /** By client, the longest time that a request took. */
  readonly longestMs: Record<string, number> = {};
  /** By client, the text of the app's latest list. */
  readonly lists: Record<string, string> = {};
  readonly #stopped = new AbortController();
  readonly #running: Promise<void>[] = [];
  readonly #host: Host;
  readonly #app: string;

  constructor(host: Host, app: string) {
    this.#host = host;
    this.#app = app;
    this.#lookUp();
    this.#follow();
    if (host.role === "regional") this.#useRows();
  }

  takeFailures(): string[] {
    const failures = Object.entries(this.#failures).map(([what, count]) => `${this.#host.name}, ${count} × ${what}`);
    this.#failures = {};
    return failures;
  }

  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all(this.#running);
  }

  #lookUp(): void {
    const { plainApi, consul, dns } = this.#host;
    const app = this.#app;
    this.#repeat("lookup", async () => this.#fetch(`${plainApi}/v1/apps/${app}/endpoints`));
    this.#repeat("Consul", async () => this.#fetch(`${this.#plain(consul)}/v1/health/service/${app}`));
    const resolve4 = async (name: string): Promise<string[]> => {
      const resolver = new Resolver(LIKE_GLIBC);
      resolver.setServers([dns]);
      return resolver.resolve4(name);
    };
    this.#repeat("DNS", async () => (await resolve4(`${app}.${DNS_DOMAIN}`)).join());
    let names = 0;
    this.#repeat("DNS for an absent name", async () => {
      // Half of these names are new, and the others are cached.
      const name = `absent-${names++ % 2 === 0 ? 0 : names % 200}.${DNS_DOMAIN}`;
      await resolve4(name).catch((thrown: unknown) => {
        if ((thrown as NodeJS.ErrnoException).code !== "ENOTFOUND") throw thrown;
      });
    });
  }

  #follow(): void {
    const { plainApi, consul, xds } = this.#host;
    const { signal } = this.#stopped;
    let index = "0";
    this.#repeat("blocking query", async () => {
      const response = await fetch(`${this.#plain(consul)}/v1/health/service/${this.#app}?index=${index}`, { signal });
      index = response.headers.get("x-consul-index") ?? index;
      return bodyOf(response);
    });
    const patina = connect(plainApi, { signal, onRetry: () => undefined });
    this.#repeat("watch", async () => {
      for await (const placement of patina.watch(this.#app)) this.lists["watch"] = JSON.stringify(placement);
    });
    // This client leaves reconnecting to its user, as Envoy's gRPC library does.
    this.#repeat("xDS", async () => {
      const client = await XdsClient.open(xds, { apps: [this.#app], region: "iad" });
      while (client.ending === undefined && !signal.aborted) {
        await delay(50);
        if (client.received.length > 0) this.lists["xDS"] = String(client.lists(this.#app).at(-1));
      }
      client.close();
    });
  }

  #useRows(): void {
    const { plainApi, corrosion, name, socket } = this.#host;
    const app = this.#app;
    const select = `SELECT address FROM machines WHERE app = '${app}'`;
    const row = { id: "busy", app: "busy", worker: name, state: "started", address: "10.0.0.1:80" };
    let writes = 0;
    this.#repeat("write", async () => {
      await this.#fetch(`${plainApi}/v1/tables/machines/rows`, "PUT", [{ ...row, role: String(writes++) }]);
    });
    this.#repeat("Corrosion's write", async () => {
      const update = `UPDATE machines SET role = '${writes++}' WHERE id = 'busy'`;
      await this.#fetch(`http://${corrosion}/v1/transactions`, "POST", [update]);
    });
    this.#repeat("query", async () => this.#fetch(`${plainApi}/v1/queries`, "POST", select));
    this.#repeat("Corrosion's query", async () => this.#fetch(`http://${corrosion}/v1/queries`, "POST", select));
    const agent = new Agent({ keepAlive: true });
    this.#repeat("local lookup", async () => {
      const request = get({ socketPath: socket, path: `/v1/apps/${app}/endpoints`, agent });
      const [response] = (await once(request, "response")) as [IncomingMessage];
      const body = await text(response);
      if (response.statusCode !== 200) throw new Error(body);
      return body;
    });
    const patina = connect(plainApi, { signal: this.#stopped.signal, onRetry: () => undefined });
    this.#repeat("live query", async () => {
      for await (const rows of patina.live`SELECT address FROM machines WHERE app = ${app}`)
        this.lists["live query"] = JSON.stringify(rows);
    });
  }

  #plain(url: string): string {
    return withoutTls(url).replace(this.#host.address, this.#host.ip);
  }

  async #fetch(url: string, method = "GET", body?: unknown): Promise<string> {
    const content =
      body === undefined ? {} : { body: JSON.stringify(body), headers: { "content-type": "application/json" } };
    return bodyOf(await fetch(url, { method, ...content }));
  }

  #repeat(client: string, ask: () => Promise<string | void>): void {
    const { signal } = this.#stopped;
    const run = async (): Promise<void> => {
      while (!signal.aborted) {
        const beganMs = performance.now();
        try {
          const list = await ask();
          if (typeof list === "string") this.lists[client] = list;
        } catch (thrown) {
          const what = `${client}: ${messageOf((thrown as Error).cause ?? thrown).replace(/absent-\d+/, "absent")}`;
          if (!this.#stopped.signal.aborted) this.#failures[what] = (this.#failures[what] ?? 0) + 1;
        }
        this.longestMs[client] = Math.max(this.longestMs[client] ?? 0, Math.round(performance.now() - beganMs));
        await delay(PAUSE_MS);
      }
    };
    this.#running.push(run());
  }
}

async function bodyOf(response: Response): Promise<string> {
  const body = await response.text();
  if (!response.ok) throw new Error(`${response.status} ${body}`);
  return body;
}
