/** Who is let in at the listener for PostgreSQL's clients, and its TLS. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { promisify } from "node:util";
import { needs } from "@patina/base/testing";
import type { Wanted, WholeAgent } from "@patina/daemon/testing";
import pg from "pg";
import { expect, onTestFinished, test } from "vitest";
import { defaultPostgresLimits } from "./ports.ts";
import { startAgent } from "./testing/postgres-agent.ts";

const OPERATOR = { name: "alice", level: "operate", isMember: false } as const;
const withToken = (address: string): object => ({ postgres: { address, token: "fixed" } });
const withOlderKeys = (address: string): object => ({ corrosion: { postgres_address: address, token: "fixed" } });
const withAnonymousLookups = (address: string): object => ({
  api: { address: address.replace(/\d+$/, (port) => `${Number(port) - 1}`), access: "enforce", anonymous: "discover" },
  corrosion: { postgres_address: address.replace("127.0.0.1", "0.0.0.0") },
});

async function start(wanted: Wanted): Promise<WholeAgent> {
  const agent = await startAgent("CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);", wanted);
  onTestFinished(async () => agent.stop());
  return agent;
}

async function logIn({ port }: WholeAgent, options: pg.ClientConfig): Promise<pg.Client> {
  const client = new pg.Client({ host: "127.0.0.1", port, user: "u", ...options });
  await client.connect();
  onTestFinished(async () => client.end());
  return client;
}

test.each<[string, Wanted]>([
  ["its own token", { sections: withToken }],
  ["the keys of released configurations", { sections: withOlderKeys }],
  ["enforced access", { isEnforced: true }],
  ["anonymous lookups", { isEnforced: true, sections: withAnonymousLookups }],
  ["its own token and enforced access", { isEnforced: true, sections: withToken }],
])("with %s, only tokens log in, and only until they are revoked", async (_name, wanted) => {
  const agent = await start(wanted);
  const { tokens } = agent.daemon.access;
  const reader = await tokens.create({ name: "", right: "read", expires_in_seconds: 3600 }, OPERATOR);
  await expect(logIn(agent, { password: "wrong" })).rejects.toMatchObject({ code: "28P01" });
  const client = await logIn(agent, { password: reader.token });
  expect((await client.query("SELECT id FROM notes")).rowCount).toBe(0);
  const ended = new Promise((resolve) => client.on("error", resolve));
  await tokens.revoke(reader.stored.id, OPERATOR, false);
  await expect(client.query("SELECT id FROM notes")).rejects.toThrow(/token|not queryable/);
  expect(await ended).toMatchObject({ code: "28P01" });
});

test("silent connections keep no valid login out, and a caller with all connections makes room for another", async () => {
  const agent = await start({ isEnforced: true });
  const { tokens } = agent.daemon.access;
  const newToken = async (): Promise<string | undefined> =>
    (await tokens.create({ name: "", right: "read", expires_in_seconds: 3600 }, OPERATOR)).token;
  const { connectionsMax } = defaultPostgresLimits;
  const silent = Array.from({ length: connectionsMax }, () =>
    connect(agent.port, "127.0.0.1").on("error", () => undefined),
  );
  onTestFinished(() => silent.forEach((socket) => socket.destroy()));
  await Promise.all(silent.map(async (socket) => once(socket, "connect")));
  const greedy = await newToken();
  for (let i = 0; i < connectionsMax; i++) (await logIn(agent, { password: greedy })).on("error", () => undefined);
  await expect(logIn(agent, { password: greedy })).rejects.toThrow("its share of the connections");
  const other = await logIn(agent, { password: await newToken() });
  expect((await other.query("SELECT 1 AS one")).rowCount).toBe(1);
});

test("an agent with a certificate offers TLS, and a failed handshake ends only its connection", async () => {
  const agent = await start({ isEnforced: true, sections: withToken });
  await expect(logIn(agent, { password: "fixed", ssl: true })).rejects.toThrow("certificate");
  const ssl = { ca: readFileSync(join(agent.dir, "ca.crt")), host: "127.0.0.1" };
  await expect(logIn(agent, { password: "wrong", ssl })).rejects.toMatchObject({ code: "28P01" });
  const client = await logIn(agent, { password: "fixed", ssl });
  expect((await client.query("SELECT 'secret' AS word")).rows).toEqual([{ word: "secret" }]);
});

test("the rows of tokens stay hidden behind strings and comments that SQLite would end elsewhere", async () => {
  const agent = await start({ isEnforced: true });
  const reader = await agent.daemon.access.tokens.create(
    { name: "", right: "read", expires_in_seconds: 3600 },
    OPERATOR,
  );
  const client = await logIn(agent, { password: reader.token });
  for (const list of [String.raw`SELECT E'\'', *`, "SELECT /* /* */ ' */ *", "SELECT $$'$$, *"]) {
    await expect(client.query(`${list} FROM _patina_tokens --'`)).rejects.toMatchObject({ code: "42501" });
  }
});

test("an agent without a certificate declines TLS", async () => {
  await expect(logIn(await start({}), { ssl: true })).rejects.toThrow("does not support SSL");
});

test("psql verifies the agent's certificate", needs("psql"), async () => {
  const { port, dir } = await start({ isEnforced: true, sections: withToken });
  const target = `host=127.0.0.1 port=${port} password=fixed sslmode=verify-full sslrootcert=${dir}/ca.crt`;
  const { stdout } = await promisify(execFile)("psql", ["-XAtw", target, "-c", "SELECT 6 * 7"]);
  expect(stdout).toBe("42\n");
});
