/**
 * The apps that change between the checkpoint and the rollback. Most run on a single worker, so that no other machine
 * hides a wrong list. Most kinds exist on every worker, because each agent switches by itself.
 */
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { must } from "@patina/base";
import { type Fleet, type Host, type Service, succeeds, until } from "@patina/testkit";
import { NEAR } from "../single-faults/cases.ts";
import { ask } from "../single-faults/host/ask.ts";
import { BAD_PORT, UNLEASED_APPS } from "./judge.ts";

const WITHIN_MS = 120_000;
const MACHINES_PER_SCHEDULER = 2;
const FILLER = { rowsPerWrite: 1000, rowsPerApp: 100 } as const;
/** Its holder never repairs a row, so only the rollback can remove the bad data there. */
const PASSIVE_LEASE = "passive";
const RENEW_EVERY_MS = 2000;
/** Has a machine on each healthy worker. Unlike an app's only machine, one of these leaves the list if its lease lapses. */
const SPREAD_APP = "spread";

export interface App {
  readonly name: string;
  readonly worker: Host;
  /** The ports of the machines that really run. */
  readonly ports: readonly number[];
  readonly hasBadData?: boolean;
}

export class Apps {
  readonly #fleet: Fleet;
  readonly #workers: readonly Host[];
  readonly #healthy: readonly Host[];
  /** Runs the apps that exist only once. */
  readonly home: Host;
  readonly #token: string;
  readonly #poisonsLeased: boolean;
  readonly #apps = new Map<string, App>();
  readonly #schedulers = new Map<string, Service>();
  /** The machines that run in this process, with the workers that they belong to. */
  readonly #servers = new Map<Server, Host>();

  /** `token` lets the schedulers write. The bad data avoids the `troubled` worker, whose death would hide it. */
  constructor(fleet: Fleet, token: string, poisonsLeased: boolean, troubled?: Host) {
    this.#fleet = fleet;
    this.#workers = fleet.hosts(NEAR);
    this.#healthy = this.#workers.filter((it) => it !== troubled);
    this.home = must(this.#healthy.at(-1), "a worker");
    this.#token = token;
    this.#poisonsLeased = poisonsLeased;
  }

  get all(): App[] {
    return [...this.#apps.values()];
  }

  get schedulers(): Service[] {
    return [...this.#schedulers.values()];
  }

  /** Adds machines that nobody looks up. */
  async fill(rows: number): Promise<void> {
    for (let from = 0; from < rows; from += FILLER.rowsPerWrite) {
      const worker = must(this.#workers[(from / FILLER.rowsPerWrite) % this.#workers.length], "a worker");
      const body = Array.from({ length: Math.min(FILLER.rowsPerWrite, rows - from) }, (_, n) => {
        const app = `filler-${Math.floor((from + n) / FILLER.rowsPerApp)}`;
        return { id: `filler-${from + n}`, app, worker: worker.name, state: "started", address: `${worker.ip}:80` };
      });
      await worker.client.request("/v1/tables/machines/rows", { method: "PUT", body, timeoutMs: WITHIN_MS });
    }
  }

  async startBeforeCheckpoint(): Promise<void> {
    await Promise.all([
      ...this.#workers.map(async (worker) => this.#register(`removed-${worker.name}`, worker)),
      ...this.#workers.map(async (worker) => this.#schedule(`replaced-${worker.name}`, worker)),
      ...UNLEASED_APPS.map(async (name) => this.#insert(name)),
      this.#spread(),
      // With --no-keep-leased, nobody would delete the rows of a scheduler that has left.
      this.#schedule(this.#poisonsLeased ? "bad-scheduled" : "retired", this.home),
    ]);
    if (!this.#poisonsLeased) return;
    const { client, name } = this.home;
    const renew = async (): Promise<unknown> =>
      client.request(`/v1/registrars/${PASSIVE_LEASE}`, { method: "PUT", body: {} });
    await renew();
    setInterval(() => void succeeds(renew()), RENEW_EVERY_MS).unref();
    await this.#insert("bad-leased", `${name}/${PASSIVE_LEASE}/`);
  }

  async changeAfterCheckpoint(): Promise<void> {
    const named = (start: string): App[] => this.all.filter(({ name }) => name.startsWith(start));
    await Promise.all([
      ...this.#workers.map(async (worker) => this.#register(`added-${worker.name}`, worker)),
      this.#schedule("launched", this.home),
      ...named("removed").map(async (app) => this.#deregister(app)),
      ...named("replaced").map(async (app) => this.#replaceMachines(app)),
      ...named("retired").map(async (app) => this.#retire(app)),
      ...named("bad").map(async (app) => this.#poison(app)),
    ]);
  }

  /** Closes the machines that this process runs for a worker that has died. */
  closeMachinesOf(dead: Host): void {
    for (const [server, worker] of this.#servers) if (worker === dead) server.close().closeAllConnections();
  }

  /** Starts a machine in this process, and returns its port. */
  async #listen(worker: Host): Promise<number> {
    const server = createServer((_, response) => response.writeHead(200, { connection: "close" }).end());
    await once(server.listen(0, this.#fleet.operatorIp).unref(), "listening");
    this.#servers.set(server, worker);
    return (server.address() as AddressInfo).port;
  }

  async #insert(name: string, prefix = ""): Promise<void> {
    const worker = this.home;
    const address = `${this.#fleet.operatorIp}:${await this.#listen(worker)}`;
    const body = [{ id: prefix + name, app: name, worker: worker.name, state: "started", address }];
    await worker.client.request("/v1/tables/machines/rows", { method: "PUT", body });
    await this.#untilStarted(name, worker, 1);
  }

  async #addService(name: string, worker: Host): Promise<void> {
    const port = await this.#listen(worker);
    worker.registrar.add(name, { address: this.#fleet.operatorIp, port, check: { http: "/" } });
  }

  async #register(name: string, worker: Host): Promise<void> {
    await this.#addService(name, worker);
    await this.#untilStarted(name, worker, 1);
  }

  async #spread(): Promise<void> {
    for (const worker of this.#healthy) await this.#addService(SPREAD_APP, worker);
    await this.#untilStarted(SPREAD_APP, this.home, this.#healthy.length);
  }

  async #deregister({ name, worker }: App): Promise<void> {
    worker.registrar.remove(name);
    await this.#untilStarted(name, worker, 0);
  }

  async #schedule(name: string, worker: Host): Promise<void> {
    const example = join(this.#fleet.installed, "packages/client/examples/scheduler.mjs");
    const args = [name, String(MACHINES_PER_SCHEDULER), worker.name, worker.ip];
    const env = { PATINA_ADDR: worker.api, PATINA_TOKEN: this.#token, PATINA_CA: join(worker.tlsDir, "ca.crt") };
    this.#schedulers.set(name, worker.startService(`scheduler-${name}`, [process.execPath, example, ...args], env));
    await this.#untilStarted(name, worker, MACHINES_PER_SCHEDULER);
  }

  async #replaceMachines({ name, worker, ports }: App): Promise<void> {
    await execute(worker, `UPDATE machines SET state = 'stopped' WHERE app = '${name}'`);
    await this.#untilStarted(name, worker, MACHINES_PER_SCHEDULER);
    for (const port of ports) {
      const hasExited = async (): Promise<boolean> => !(await succeeds(ask({ host: worker.ip, port })));
      await until(`the old machines of ${name} have exited`, hasExited, WITHIN_MS);
    }
  }

  /** The scheduler deletes its rows, and releases its lease. */
  async #retire({ name, worker }: App): Promise<void> {
    const scheduler = must(this.#schedulers.get(name), `the scheduler of ${name}`);
    process.kill(scheduler.pid, "SIGINT");
    await until(`the scheduler of ${name} has exited`, () => !scheduler.isWanted, WITHIN_MS);
    await this.#untilStarted(name, worker, 0);
  }

  /** Changes the app's rows, and adds a copy of each. */
  async #poison(app: App): Promise<void> {
    const { name, worker } = app;
    await execute(
      worker,
      `UPDATE machines SET address = '${worker.ip}:${BAD_PORT}' WHERE app = '${name}'`,
      `INSERT INTO machines (id, app, worker, state, address)
        SELECT id || '-copy', app, worker, state, address FROM machines WHERE app = '${name}'`,
    );
    this.#apps.set(name, { ...app, hasBadData: true });
  }

  async #untilStarted(name: string, worker: Host, count: number): Promise<void> {
    const hasCount = async (): Promise<boolean> => {
      const { rows } = await worker.client.query(
        `SELECT address FROM machines WHERE app = '${name}' AND state = 'started'`,
      );
      this.#apps.set(name, { name, worker, ports: rows.map((row) => Number(row.join().split(":").at(-1))) });
      return rows.length === count;
    };
    // A query can time out while all schedulers start together.
    await until(`${name} has ${count} machines`, async () => hasCount().catch(() => false), WITHIN_MS);
  }
}

async function execute({ client }: Host, ...statements: readonly string[]): Promise<void> {
  await client.request("/v1/transactions", { method: "POST", body: statements });
}
