/** Who is let in at the listener for Corrosion's clients, and its TLS. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { connect } from "node:http2";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { startAgent, urlOf } from "./testing/corrosion-agent.ts";

const OPERATOR = { name: "alice", level: "operate", isMember: false } as const;
const SCHEMA = "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);";
const WAYS = [{ token: "fixed" }, { isEnforced: true }, { isEnforced: true, token: "fixed" }];

test.each(WAYS)("with %j, only tokens open, and only for their rights", async (wanted) => {
  const agent = await startAgent(SCHEMA, wanted);
  onTestFinished(async () => agent.stop());
  const { tokens } = agent.daemon.access;
  const reader = await tokens.create({ name: "", right: "read", expires_in_seconds: 3600 }, OPERATOR);
  const statuses = async (token?: string, more = {}): Promise<number[]> => {
    const headers = { "content-type": "application/json", ...(token && { authorization: `Bearer ${token}` }), ...more };
    const read = await fetch(`${urlOf(agent)}/v1/health`, { headers });
    const write = await fetch(`${urlOf(agent)}/v1/transactions`, {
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
  await tokens.revoke(reader.stored.id, OPERATOR, false);
  expect(await statuses(reader.token)).toEqual([401, 401]);
});

test("an agent with a certificate serves both versions of HTTP, with TLS and without", async () => {
  const agent = await startAgent(SCHEMA, { isEnforced: true, token: "fixed" });
  onTestFinished(async () => agent.stop());
  const [secure, ca] = [`https://127.0.0.1:${agent.port}`, readFileSync(join(agent.dir, "ca.crt"))];
  const headers = { "content-type": "application/json", authorization: "Bearer fixed" };
  const [query, row] = ['"SELECT 6 * 7"', '{"row":[1,[42]]}'];
  const first = request(`${secure}/v1/queries`, { method: "POST", headers, ca }).end(query);
  const [response] = (await once(first, "response")) as [IncomingMessage];
  expect(await text(response)).toContain(row);
  for (const url of [secure, urlOf(agent)]) {
    const session = connect(url, { ca });
    expect(await text(session.request({ ":method": "POST", ":path": "/v1/queries", ...headers }).end(query))).toContain(
      row,
    );
    session.close();
  }
});

test("a large deletion with the fixed token names that token", async () => {
  const agent = await startAgent(SCHEMA, { token: "fixed" });
  onTestFinished(async () => agent.stop());
  await agent.write(`INSERT INTO notes VALUES ${Array.from({ length: 100 }, (_, n) => `('${n}')`).join()}`);
  const headers = { "content-type": "application/json", authorization: "Bearer fixed" };
  await fetch(`${urlOf(agent)}/v1/transactions`, { method: "POST", headers, body: '["DELETE FROM notes"]' });
  expect(agent.daemon.events.list({ sinceMs: 0, action: "delete", limit: 10 })).toMatchObject([
    { by: "corrosion.token", from: "127.0.0.1", detail: "100 rows" },
  ]);
});
