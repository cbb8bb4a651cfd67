/** Who is let in at the listeners for Corrosion's and PostgreSQL's clients. */
import pg from "pg";
import { expect, onTestFinished, test } from "vitest";
import { Tokens } from "../access/tokens.js";
import { type Wanted, WholeAgent } from "../testing/whole-agent.js";

const WAYS: readonly Wanted[] = [{ token: "fixed" }, { isEnforced: true }, { isEnforced: true, token: "fixed" }];

test.each(WAYS)("with %j, only tokens open, and only for their rights", async (wanted) => {
  const agent = await WholeAgent.start("CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);", wanted);
  onTestFinished(async () => agent.stop());
  const tokens = new Tokens(agent.daemon.store, async (write) => agent.daemon.write(write));
  const reader = await tokens.create({ name: "", right: "read", expires_in_seconds: 3600 });
  const statuses = async (token?: string, more = {}): Promise<number[]> => {
    const headers = { "content-type": "application/json", ...(token && { authorization: `Bearer ${token}` }), ...more };
    const read = await fetch(`${agent.corrosionUrl}/v1/health`, { headers });
    const write = await fetch(`${agent.corrosionUrl}/v1/transactions`, {
      method: "POST",
      headers,
      body: '["DELETE FROM notes"]',
    });
    return [read.status, write.status];
  };
  expect(await statuses()).toEqual([401, 401]);
  expect(await statuses("wrong")).toEqual([401, 401]);
  expect(await statuses("fixed")).toEqual(wanted.token === undefined ? [401, 401] : [200, 200]);
  expect(await statuses("fixed", { origin: "http://elsewhere.test" })).toEqual([403, 403]);
  expect(await statuses(reader.token)).toEqual([200, 403]);

  const clientOf = (password: string): pg.Client =>
    new pg.Client({ host: "127.0.0.1", port: agent.postgresPort, user: "u", password });
  await expect(clientOf("wrong").connect()).rejects.toMatchObject({ code: "28P01" });
  const client = clientOf(reader.token);
  await client.connect();
  expect((await client.query("SELECT id FROM notes")).rowCount).toBe(0);
  await tokens.revoke(reader.stored.id);
  await expect(client.query("SELECT id FROM notes")).rejects.toMatchObject({ code: "28P01" });
  expect(await statuses(reader.token)).toEqual([401, 401]);
  await client.end();
});
