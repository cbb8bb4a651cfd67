/** The app behind the proxy: on each worker a small server, and the registrar that keeps its row. */
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import { join } from "node:path";
import { must } from "@patina/base";
import { type Fleet, type Host, patinaIn, Service, until } from "@patina/testkit";
import { WITHIN_MS } from "./delays.js";

/** The app of the guide's configurations for proxies. */
export const SERVED_APP = "hello";

interface Served {
  readonly server: Server;
  readonly registrar: Service;
}

export class Services {
  readonly port: number;
  readonly #fleet: Fleet;
  readonly #served = new Map<Host, Served>();

  constructor(fleet: Fleet, port: number) {
    this.#fleet = fleet;
    this.port = port;
  }

  /** Resolves once the worker's agent has the row. */
  async add(worker: Host): Promise<void> {
    const dir = join(worker.etc, "services");
    mkdirSync(dir);
    const file = { name: SERVED_APP, address: worker.ip, port: this.port, check: { tcp: true, interval: "1s" } };
    writeFileSync(join(dir, "hello.json"), JSON.stringify(file));
    const flags = ["--agent", `unix:${worker.socket}`, "--services", dir, "--state", join(worker.etc, "registrar")];
    const registrar = new Service({
      name: `the registrar of ${worker.name}`,
      command: [process.execPath, patinaIn(this.#fleet.installed), "register", ...flags],
      log: join(worker.etc, "../registrar.log"),
      env: worker.env,
    });
    const address = `${worker.ip}:${this.port}`;
    const machine = { id: `${worker.name}/file/${SERVED_APP}`, app: SERVED_APP, worker, ip: worker.ip, address };
    // The proxy would hide a refused connection by trying the next machine, so an ended machine says so.
    const server = createServer((_request, response) => {
      const isRunning = this.#fleet.machines.running(SERVED_APP).includes(machine);
      response.writeHead(isRunning ? 200 : 410, { connection: "close" }).end(worker.name);
    });
    this.#served.set(worker, { server, registrar });
    await this.#fleet.machines.adopt(machine, async () => this.start(worker));
  }

  has(worker: Host): boolean {
    return this.#served.has(worker);
  }

  registrar(worker: Host): Service {
    return must(this.#served.get(worker), `services on ${worker.name}`).registrar;
  }

  async start(worker: Host): Promise<void> {
    const { server, registrar } = must(this.#served.get(worker), `services on ${worker.name}`);
    await once(server.listen(this.port, worker.ip), "listening");
    registrar.launch();
    const sql = "SELECT 1 FROM machines WHERE app = ? AND worker = ? AND state = 'started'";
    const isRegistered = async (): Promise<boolean> =>
      worker.client.query([sql, [SERVED_APP, worker.name]]).then(
        ({ rows }) => rows.length === 1,
        () => false,
      );
    await until(() => `${registrar.name} writes its row: ${registrar.lastWords()}`, isRegistered, WITHIN_MS);
  }

  /** Ends the server and the registrar of a host that goes off. */
  async kill(worker: Host): Promise<void> {
    const served = this.#served.get(worker);
    await served?.registrar.kill();
    served?.server.close().closeAllConnections();
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#served.keys()].map(async (worker) => this.kill(worker)));
  }
}
