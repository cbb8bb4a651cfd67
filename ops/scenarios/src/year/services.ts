/** The app behind the proxy: on each worker a small server, and the registrar that keeps its row. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { type Fleet, type Host, patinaIn, Service, succeeds, until } from "@patina/testkit";
import { WITHIN_MS } from "./delays.ts";

/** The app of the guide's configurations for proxies. */
export const SERVED_APP = "hello";
export const SERVED_PORT = 9000;

/** Answers with its argument. */
const SERVER = `require("node:http")
  .createServer((_, response) => response.writeHead(200, { connection: "close" }).end(process.argv[1]))
  .listen(${SERVED_PORT})`;

interface Served {
  readonly server: Service;
  readonly registrar: Service;
}

export class Services {
  readonly #fleet: Fleet;
  readonly #served = new Map<Host, Served>();

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  /** Resolves once the worker's agent has the row. */
  async add(worker: Host): Promise<void> {
    const dir = join(worker.etc, "services");
    mkdirSync(dir);
    const file = { name: SERVED_APP, address: worker.ip, port: SERVED_PORT, check: { tcp: true, interval: "1s" } };
    writeFileSync(join(dir, "hello.json"), JSON.stringify(file));
    const flags = ["--agent", `unix:${worker.socket}`, "--services", dir, "--state", join(worker.etc, "registrar")];
    const registrar = new Service({
      name: `the registrar of ${worker.name}`,
      command: [process.execPath, patinaIn(this.#fleet.installed), "register", ...flags],
      log: join(worker.dir, "registrar.log"),
      env: worker.env,
      within: worker.within,
    });
    const address = `${worker.ip}:${SERVED_PORT}`;
    const machine = { id: `${worker.name}/file/${SERVED_APP}`, app: SERVED_APP, worker, ip: worker.ip, address };
    const server = new Service({
      name: `the server of ${worker.name}`,
      command: [process.execPath, "-e", SERVER, worker.name],
      log: join(worker.dir, "server.log"),
      within: worker.within,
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
    server.launch();
    const answers = async (): Promise<boolean> => succeeds(fetch(`http://${worker.ip}:${SERVED_PORT}`));
    await until(() => `${server.name} answers: ${server.lastWords()}`, answers, WITHIN_MS);
    // A former host with this name may have left the same row, so the row alone does not show that the registrar runs.
    const logLength = registrar.log().length;
    registrar.launch();
    const hasStarted = (): boolean => registrar.log().includes("registering for", logLength);
    await until(() => `${registrar.name} starts: ${registrar.lastWords()}`, hasStarted, WITHIN_MS);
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
    await served?.server.kill();
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#served.keys()].map(async (worker) => this.kill(worker)));
  }
}
