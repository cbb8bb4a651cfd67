/** Gives agents of Patina or of Corrosion the same work. They have the same tables, plaintext among themselves, and default settings. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { must } from "@patina/base";
import { Fleet, NO_CHECKPOINTS, type Service, type Settings, until } from "@patina/testkit";
import { installCorrosion, type SqlAgent } from "../peers/corrosion.ts";
import { SqlClient, type SqlStatement } from "./sql-client.ts";
import { usersRegion } from "./users-region.ts";

export type System = "Patina" | "Corrosion";

const SCHEMA = `
CREATE TABLE workers (id TEXT NOT NULL PRIMARY KEY, n INTEGER NOT NULL DEFAULT 0);
CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', worker TEXT NOT NULL DEFAULT '',
  address TEXT NOT NULL DEFAULT '', n INTEGER NOT NULL DEFAULT 0);
CREATE INDEX machines_by_app ON machines (app);
CREATE INDEX machines_by_worker ON machines (worker);
`;
const LIKE_CORROSION: Settings = {
  ...NO_CHECKPOINTS,
  "gossip.insecure": true,
  "gossip.tls": undefined,
  "gossip.keyring": undefined,
  "query.readers": undefined,
};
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

export class SqlAgents {
  readonly #agents: readonly SqlAgent[];
  readonly #clients: readonly SqlClient[];

  private constructor(agents: readonly SqlAgent[]) {
    this.#agents = agents;
    this.#clients = agents.map(({ url }) => new SqlClient(url));
  }

  /** Runs `work` once the agents see each other, and stops them afterwards. */
  static async with<T>(system: System, dir: string, size: number, work: (agents: SqlAgents) => Promise<T>): Promise<T> {
    const schema = mkdtempSync(join(dir, "schema-"));
    writeFileSync(join(schema, "tables.sql"), SCHEMA);
    if (system === "Corrosion") return new SqlAgents(await installCorrosion(dir, size, schema)).#run(work);
    return Fleet.with(usersRegion(0, { ...LIKE_CORROSION, "schema.paths": [schema] }), async (fleet) => {
      for (let n = 0; n < size; n++) await fleet.install("iad");
      const agents = fleet.workers.map((host) => {
        const adminSocket = join(host.dir, "admin.sock");
        host.configure({ api: { address: new URL(host.plainApi).host }, "corrosion.admin_socket": adminSocket });
        return { service: host, url: host.plainApi, adminSocket };
      });
      return new SqlAgents(agents).#run(work);
    });
  }

  async #run<T>(work: (agents: SqlAgents) => Promise<T>): Promise<T> {
    try {
      for (const { service } of this.#agents) service.launch();
      for (const [n, { service }] of this.#agents.entries()) {
        const hasJoined = async (): Promise<boolean> =>
          (await this.aliveAt(n).catch(() => -1)) === this.#agents.length - 1;
        await until(() => `${service.name} sees the others: ${service.lastWords()}`, hasJoined, JOIN_WITHIN_MS);
      }
      return await work(this);
    } finally {
      for (const client of this.#clients) client.close();
      await Promise.all(this.#agents.map(async ({ service }) => service.kill()));
    }
  }

  client(index: number): SqlClient {
    return must(this.#clients[index], "an agent");
  }

  service(index: number): Service {
    return must(this.#agents[index], "an agent").service;
  }

  /** How many others an agent takes for alive, by its admin socket. */
  async aliveAt(index: number): Promise<number> {
    const command = JSON.stringify({ Cluster: "MembershipStates" });
    const socket = connect(must(this.#agents[index], "an agent").adminSocket).setEncoding("latin1");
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
    return until(`${this.service(index).name} has all rows`, hasAll, COPY_WITHIN_MS);
  }
}
