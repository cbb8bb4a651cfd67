/** Agents of Patina or of Corrosion on loopback: with the same tables, plaintext among themselves, and default settings. */
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { must } from "@patina/base";
import { freePorts } from "@patina/security/testing";
import { agentCommand, Service, until } from "@patina/testkit";
import { stringify } from "smol-toml";
import { SqlClient, type SqlStatement } from "./sql-client.js";

export const CORROSION = "corrosion";
export type System = "Patina" | "Corrosion";

const SCHEMA = `
CREATE TABLE workers (id TEXT NOT NULL PRIMARY KEY, n INTEGER NOT NULL DEFAULT 0);
CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', worker TEXT NOT NULL DEFAULT '',
  address TEXT NOT NULL DEFAULT '', n INTEGER NOT NULL DEFAULT 0);
CREATE INDEX machines_by_app ON machines (app);
CREATE INDEX machines_by_worker ON machines (worker);
`;
export const APPS = 1000;
export const WORKERS = 10_000;
const PADDING = "x".repeat(400);
const ROWS_PER_TRANSACTION = 500;
const JOIN_WITHIN_MS = 60_000;
const COPY_WITHIN_MS = 600_000;

/** Writes the number `n` to a machine. */
export function putMachine(row: number, n: number): SqlStatement {
  const sql =
    "INSERT INTO machines (id, app, worker, address, n) VALUES (?, ?, ?, ?, ?) ON CONFLICT (id) DO UPDATE SET n = excluded.n";
  return [sql, [`m${row}`, `a${row % APPS}`, `w${row % WORKERS}`, PADDING, n]];
}

export class SqlCluster {
  readonly #system: System;
  readonly #dir: string;
  readonly #port: number;

  readonly #processes: Service[] = [];
  readonly #clients: SqlClient[];

  private constructor(system: System, dir: string, port: number, size: number) {
    this.#system = system;
    this.#dir = dir;
    this.#port = port;
    this.#clients = Array.from({ length: size }, (_, i) => new SqlClient(port + 2 * i + 1));
  }

  /** Runs `work` once the agents see each other, and stops them afterwards. */
  static async with<T>(
    system: System,
    dir: string,
    size: number,
    work: (cluster: SqlCluster) => Promise<T>,
  ): Promise<T> {
    const cluster = new SqlCluster(system, mkdtempSync(join(dir, "sql-")), await freePorts(2 * size), size);
    try {
      for (let i = 0; i < size; i++) cluster.start(i);
      for (let i = 0; i < size; i++) {
        const hasJoined = async (): Promise<boolean> => (await cluster.aliveAt(i).catch(() => -1)) === size - 1;
        await until(`agent ${i} of ${system} sees the others`, hasJoined, JOIN_WITHIN_MS);
      }
      return await work(cluster);
    } finally {
      for (const client of cluster.#clients) client.close();
      await Promise.all(cluster.#processes.map(async (service) => service.kill()));
    }
  }

  client(index: number): SqlClient {
    return must(this.#clients[index], "an agent");
  }

  pid(index: number): number {
    return must(this.#processes[index]?.pid, "a running agent");
  }

  start(index: number): void {
    const home = join(this.#dir, `${index}`);
    const [schema, admin, config] = [join(home, "schema"), join(home, "admin.sock"), join(home, "config.toml")];
    const at = (offset: number): string => `127.0.0.1:${this.#port + offset}`;
    const [gossip, api, seeds] = [at(2 * index), at(2 * index + 1), index === 0 ? [] : [at(0)]];
    const configs = {
      Corrosion: {
        db: { path: join(home, "state.db"), schema_paths: [schema] },
        gossip: { addr: gossip, client_addr: "127.0.0.1:0", bootstrap: seeds, plaintext: true },
        api: { addr: api },
        admin: { path: admin },
      },
      Patina: {
        node_dir: join(home, "node"),
        cluster: { name: "bench" },
        schema: { paths: [schema] },
        gossip: { address: gossip, seeds, insecure: true },
        api: { address: api },
        corrosion: { admin_socket: admin },
      },
    };
    mkdirSync(schema, { recursive: true });
    writeFileSync(join(schema, "tables.sql"), SCHEMA);
    writeFileSync(config, stringify(configs[this.#system]));
    const command =
      this.#system === "Patina"
        ? agentCommand("regional", config)
        : ([CORROSION, "agent", "--config", config] as const);
    const service = new Service({ name: `agent ${index}`, command, log: join(home, "agent.log"), restarts: false });
    this.#processes[index] = service;
    service.launch();
  }

  async kill(index: number): Promise<void> {
    await must(this.#processes[index], "an agent").kill();
  }

  /** How many others an agent takes for alive, by its admin socket. */
  async aliveAt(index: number): Promise<number> {
    const command = JSON.stringify({ Cluster: "MembershipStates" });
    const socket = connect(join(this.#dir, `${index}`, "admin.sock")).setEncoding("latin1");
    socket.write(Buffer.concat([Buffer.of(0, 0, 0, command.length), Buffer.from(command)]));
    let frames = "";
    for await (const piece of socket) if (/"Success"|"Error"/.test((frames += String(piece)))) break;
    return frames.split('"Alive"').length - 1;
  }

  /** Writes rows at the first agent. */
  async load(rows: number, statementOf: (row: number) => SqlStatement): Promise<void> {
    for (let first = 0; first < rows; first += ROWS_PER_TRANSACTION) {
      const length = Math.min(ROWS_PER_TRANSACTION, rows - first);
      await this.client(0).transact(Array.from({ length }, (_, i) => statementOf(first + i)));
    }
  }

  /** Waits until an agent has as many machines as the first one, and returns the time in ms. */
  async copied(index: number): Promise<number> {
    const countAt = async (i: number): Promise<unknown> =>
      (await this.client(i).rows(["SELECT count(*) FROM machines", []]))[0]?.[0];
    const wanted = await countAt(0);
    const hasAll = async (): Promise<boolean> => (await countAt(index).catch(() => -1)) === wanted;
    return until(`agent ${index} of ${this.#system} has all rows`, hasAll, COPY_WITHIN_MS);
  }
}
