/** Requests that are each within the limits cannot bloat an agent together, or keep other callers out. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import { type Fleet, type Host, until } from "@patina/testkit";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { ROWS } from "../testing/rows.ts";

const MIB = 1 << 20;
/** An idle agent has about 110 MiB. Without the budgets, each of these inputs took 200 to 800 MiB more. */
const GROWTH_MAX = 128 * MIB;
const BODY = Buffer.alloc(8 * MIB - 1, " ");
let fleet: Fleet;
const sockets: Socket[] = [];

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 1 });
});

afterEach(() => sockets.splice(0).forEach((socket) => socket.destroy()));
afterAll(async () => fleet.stop());

async function dial({ api }: Host): Promise<Socket> {
  const { hostname, port } = new URL(api);
  const socket = connect(Number(port), hostname).on("error", () => undefined);
  sockets.push(socket);
  await once(socket, "connect");
  return socket;
}

const memoryOf = async (host: Host): Promise<number> => host.metric("patina_resident_memory_bytes");

/** Sends all of a body but its last byte, and returns the status that arrives meanwhile; 0 if the connection is closed first. */
async function unfinished(host: Host, head: string, isChunked: boolean): Promise<number> {
  const socket = await dial(host);
  const length = isChunked
    ? `Transfer-Encoding: chunked\r\n\r\n${(8 * MIB).toString(16)}\r\n`
    : `Content-Length: ${8 * MIB}\r\n\r\n`;
  socket.write(`${head}\r\nHost: localhost\r\n${length}`);
  socket.write(BODY);
  return new Promise((resolve) => {
    socket.once("data", (answer) => resolve(Number(String(answer).split(" ")[1]))).once("close", () => resolve(0));
  });
}

test.each([false, true])(
  "a stranger's publications are refused before their bodies (in chunks: %s)",
  async (isChunked) => {
    const router = fleet.host("global-1");
    const before = await memoryOf(router);
    const statuses = await Promise.all(
      Array.from({ length: 40 }, async () => unfinished(router, "POST /v1/placements HTTP/1.1", isChunked)),
    );
    expect(statuses).toContain(401);
    expect(statuses.filter((status) => status !== 401 && status !== 0)).toEqual([]);
    expect((await memoryOf(router)) - before).toBeLessThan(GROWTH_MAX);
  },
);

test("a writer's unfinished bodies wait unread and are then refused, while another caller's large body is taken", async () => {
  const host = fleet.host("iad-1");
  const head = `PUT ${ROWS} HTTP/1.1\r\nAuthorization: Bearer ${await fleet.token("iad", "write")}`;
  const before = await memoryOf(host);
  const statuses: number[] = [];
  for (let i = 0; i < 100; i++) void unfinished(host, head, i % 2 === 0).then((status) => statuses.push(status));
  await until(
    "all bodies are on their way",
    () => sockets.length === 100 && sockets.every(({ connecting }) => !connecting),
  );
  const rows = Array.from({ length: 1000 }, (_, i) => ({
    id: `m-${i}`,
    app: "web",
    worker: "iad-1",
    state: "stopped",
  }));
  expect(await host.client.request(ROWS, { method: "PUT", body: rows })).toMatchObject({ rows_changed: 1000 });
  expect((await memoryOf(host)) - before).toBeLessThan(GROWTH_MAX);
  await until("all but the caller's share are refused", () => statuses.length === 98, 60_000);
  expect(statuses).toContain(429);
});

test("one caller's stalled loads leave room for another caller's", async () => {
  const [host, token] = [fleet.host("iad-1"), await fleet.token("iad", "write")];
  const head = `PUT ${ROWS} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer ${token}\r\nContent-Type: application/x-ndjson`;
  const stalled = await Promise.all(Array.from({ length: 9 }, async () => dial(host)));
  const answers = stalled.map(async (socket) => new Promise((resolve) => socket.once("data", resolve)));
  for (const socket of stalled) socket.write(`${head}\r\nContent-Length: 100\r\n\r\n{`);
  expect(String(await Promise.race(answers))).toContain(" 429 ");
  const row = Buffer.from('{"id": "loaded", "app": "a"}');
  expect(await host.client.load("machines", row)).toMatchObject({ rows_read: 1 });
});

test("a client that pipelines requests without reading is disconnected, and one that reads is served", async () => {
  const host = fleet.host("iad-1");
  const request = "GET /v1/openapi.json HTTP/1.1\r\nHost: localhost\r\n";
  const before = await memoryOf(host);
  const greedy = await dial(host);
  const closed = new Promise((resolve) => greedy.once("close", resolve));
  greedy.write(`${request}\r\n`.repeat(20_000));
  await once(greedy, "readable").catch(() => undefined);
  expect((await memoryOf(host)) - before).toBeLessThan(GROWTH_MAX);
  greedy.resume();
  await closed;
  const modest = await dial(host);
  modest.write(`${`${request}\r\n`.repeat(49)}${request}Connection: close\r\n\r\n`);
  expect((await text(modest)).match(/HTTP\/1\.1 200 /g)).toHaveLength(50);
});

// It comes last, because the agent then tells this address to wait.
test("refused requests with long paths leave a short log", async () => {
  const host = fleet.host("iad-1");
  const before = host.log().length;
  const url = `${host.api.replace("https", "http")}/v1/tokens/${"x".repeat(15_000)}`;
  for (let i = 0; i < 1100; i++) await (await fetch(url, { method: "DELETE" })).arrayBuffer();
  const lines = host
    .log()
    .slice(before)
    .split("\n")
    .filter((line) => line.includes("/v1/tokens/"));
  expect(lines.length).toBeGreaterThan(0);
  expect(Math.max(...lines.map(({ length }) => length))).toBeLessThan(600);
});
