/** A worker's machines, which are HTTP servers, and the deploy that keeps replacing them as the guide advises. */
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { ask } from "./ask.ts";
import { APP, type HostOrder, META_FILE, sharedMs } from "./order.ts";

const REPLACE_EVERY_MS = 6000;
/** Gives each machine a port of its own. */
const PAUSE_MIN_MS = 1000;
/** How long a machine serves after its row has gone. */
const GRACE_MS = 10_000;
const LOOK_EVERY_MS = 300;
/** Below the ports of outgoing connections. */
const PORTS = { first: 20_000, count: 10_000 } as const;

type Places = NonNullable<HostOrder["deploy"]>;

export class Deploy {
  readonly #host: string;
  readonly #places: Places;
  readonly #servers = new Map<number, Server>();
  #isCrashed = false;

  constructor(host: string, places: Places) {
    this.#host = host;
    this.#places = places;
  }

  /** Each step waits for the worker's own agent, so the deploy stands still while that takes no writes. */
  async run(onReplaced: () => void): Promise<never> {
    const { servicesDir, phase } = this.#places;
    for (const name of readdirSync(servicesDir)) rmSync(join(servicesDir, name));
    for (let old = await this.#start(); ; onReplaced()) {
      const sinceTurnMs = (sharedMs() + phase * REPLACE_EVERY_MS) % REPLACE_EVERY_MS;
      await delay(Math.max(PAUSE_MIN_MS, REPLACE_EVERY_MS - sinceTurnMs));
      const next = await this.#start();
      await this.#retire(old);
      old = next;
    }
  }

  toggleCrash(): void {
    this.#isCrashed = !this.#isCrashed;
    for (const [port, server] of this.#servers) {
      if (this.#isCrashed) server.close().closeAllConnections();
      else server.listen(port);
    }
  }

  /** Returns the new machine's port, which comes from the time, so that none is used again after a reboot. */
  async #start(): Promise<number> {
    await this.#until(async () => !this.#isCrashed);
    const port = PORTS.first + (Math.floor(sharedMs() / 1000) % PORTS.count);
    const server = createServer((_, response) => response.writeHead(200, { connection: "close" }).end(this.#host));
    this.#servers.set(port, server);
    await once(server.listen(port), "listening");
    const draft = join(this.#places.servicesDir, "..", "service.new");
    const metaFile = join(this.#places.servicesDir, "..", META_FILE);
    const meta: unknown = existsSync(metaFile) ? JSON.parse(readFileSync(metaFile, "utf8")) : {};
    const { address } = this.#places;
    writeFileSync(
      draft,
      JSON.stringify({ id: `${APP}-${port}`, name: APP, address, port, meta, check: { http: "/" } }),
    );
    renameSync(draft, this.#fileOf(port));
    await this.#until(async () => (await this.#row(port))?.body.includes('"started"') === true);
    return port;
  }

  async #retire(port: number): Promise<void> {
    rmSync(this.#fileOf(port));
    await this.#until(async () => (await this.#row(port))?.status === 404);
    setTimeout(() => {
      this.#servers.get(port)?.close();
      this.#servers.delete(port);
    }, GRACE_MS);
  }

  #fileOf(port: number): string {
    return join(this.#places.servicesDir, `${port}.json`);
  }

  /** Undefined if the agent does not answer. */
  async #row(port: number): Promise<Awaited<ReturnType<typeof ask>> | undefined> {
    const path = `/v1/tables/machines/rows?id=${encodeURIComponent(`${this.#host}/file/${APP}-${port}`)}`;
    return ask({ socketPath: this.#places.socket, path }).catch(() => undefined);
  }

  async #until(isMet: () => Promise<boolean>): Promise<void> {
    while (!(await isMet()) || this.#isCrashed) await delay(LOOK_EVERY_MS);
  }
}
