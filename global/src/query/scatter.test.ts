/** A query in a region where some agents refuse it. */
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, expect, test } from "vitest";
import { fanOutQuery } from "./scatter.ts";

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close().closeAllConnections();
});

async function agent(status: number, ...lines: readonly unknown[]): Promise<string> {
  const server = createServer((_request, response) => {
    response.writeHead(status).end(lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function ask(...apis: readonly string[]): Promise<{ rows: unknown[]; missing: readonly unknown[] }> {
  const rows: unknown[] = [];
  const write = async (event: unknown): Promise<void> => void rows.push(event);
  const options = { statement: "SELECT 1", deadlineMs: 5000, signal: new AbortController().signal };
  const { missing } = await fanOutQuery({
    targets: [{ region: "iad", link: { agents: () => [...apis], fetchOrPing: () => undefined } }],
    write,
    ...options,
  });
  return { rows, missing };
}

const answer = [{ columns: ["1"] }, { row: [1, [1]] }, { eoq: { time: 0 } }];

test.each(["too-many", "not-ready"])("an agent that says %s is passed over for the next", async (code) => {
  const asked = await ask(await agent(503, { code, detail: "not here" }), await agent(200, ...answer));
  expect(asked).toEqual({ rows: [{ columns: ["region", "1"] }, { row: [1, ["iad", 1]] }], missing: [] });
});

test("an invalid query is sent to one agent only", async () => {
  const asked = await ask(
    await agent(400, { code: "sql-error", detail: "no such table" }),
    await agent(200, ...answer),
  );
  expect(asked).toEqual({ rows: [], missing: [{ region: "iad", reason: "no such table", rows: 0 }] });
});
