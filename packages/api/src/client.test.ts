/** The client with servers that disconnect or send invalid answers: always the same clear error, never a part of an answer. */
import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import tls from "node:tls";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { API } from "@patina/contract";
import { expect, onTestFinished, test, vi } from "vitest";
import { PatinaClient, useIdentity } from "./client.ts";

let server: Server | undefined;

async function clientOf(answer: RequestListener): Promise<PatinaClient> {
  const listening = (server = createServer(answer));
  onTestFinished(() => void listening.close());
  await new Promise<void>((resolve) => listening.listen(0, "127.0.0.1", resolve));
  return new PatinaClient(`http://127.0.0.1:${(listening.address() as AddressInfo).port}`);
}

/** Sends less than it announced, and disconnects. */
const breakingOff: RequestListener = (_request, response) => {
  response.writeHead(200, { "content-type": "application/json", "content-length": "1000" });
  response.write('{"columns":["id"]}\n', () => response.destroy());
};

async function eventsOf(client: PatinaClient, signal?: AbortSignal): Promise<unknown[]> {
  const events = [];
  for await (const event of client.events("/", signal === undefined ? {} : { signal })) events.push(event);
  return events;
}

test("an incomplete answer is an error", async () => {
  const client = await clientOf(breakingOff);
  await expect(client.request("/")).rejects.toMatchObject({ code: "agent-unreachable", hint: expect.any(String) });
  await expect(eventsOf(client)).rejects.toMatchObject({ code: "agent-unreachable" });
  await expect(client.query("SELECT 1")).rejects.toMatchObject({ code: "agent-unreachable" });
});

test("a redirect is followed, without the credential if it leads to another origin, and not for ever", async () => {
  const seen: unknown[] = [];
  const { url } = await clientOf((request, response) => {
    seen.push([request.method, request.url, request.headers.authorization]);
    request.resume();
    response.writeHead(200, { "content-type": "application/json" }).end("{}");
  });
  const proxy = await clientOf((request, response) => {
    seen.push([request.method, request.url, request.headers.authorization]);
    const location = { "/old": "/new", "/new": `${url}/there` }[request.url ?? ""] ?? "/loop";
    request.resume();
    response.writeHead(308, { location }).end();
  });
  const client = new PatinaClient(proxy.url, { sign: async () => "Bearer secret" });
  expect(await client.request("/old", { method: "POST", body: [] })).toEqual({});
  expect(seen).toEqual([
    ["POST", "/old", "Bearer secret"],
    ["POST", "/new", "Bearer secret"],
    ["POST", "/there", undefined],
  ]);
  await expect(client.request("/loop")).rejects.toThrow("308");
});

test("a change of protocol is an error, and no wait without an end", async () => {
  const client = await clientOf((_request, response) =>
    response.writeHead(101, { connection: "upgrade", upgrade: "other" }).end(),
  );
  await expect(client.request("/")).rejects.toMatchObject({ code: "agent-unreachable" });
});

test("an answer that is not JSON is an error, and the status of an error counts more than its text", async () => {
  const client = await clientOf((request, response) => {
    response.writeHead(request.url === "/error" ? 502 : 200).end("<html>hello</html>\n");
  });
  await expect(client.request("/")).rejects.toMatchObject({ code: "agent-unreachable" });
  await expect(client.request("/error")).rejects.toThrow("answered 502");
  await expect(eventsOf(client)).rejects.toMatchObject({ code: "agent-unreachable" });
});

test("a cancelled stream throws the caller's reason", async () => {
  const client = await clientOf((_request, response) => {
    response.writeHead(200).write('{"n":1}\n');
  });
  const ended = new AbortController();
  const reason = new Error("enough");
  const reading = (async () => {
    for await (const event of client.events("/", { signal: ended.signal, timeoutMs: 0 })) {
      expect(event).toEqual({ n: 1 });
      ended.abort(reason);
    }
  })();
  await expect(reading).rejects.toBe(reason);
});

test("a timeout survives a garbage collection", async () => {
  setFlagsFromString("--expose-gc");
  const collectGarbage = runInNewContext("gc") as () => void;
  const client = await clientOf((_request, response) => void response.write("{"));
  const collecting = setInterval(collectGarbage, 200);
  onTestFinished(() => clearInterval(collecting));
  await expect(client.request("/", { timeoutMs: 700 })).rejects.toThrow("timeout");
});

test("a transaction without an answer is sent once, and its error says that it may have run", async () => {
  let requests = 0;
  const client = await clientOf(({ socket }) => {
    requests++;
    socket.destroy();
  });
  await expect(client.transact(["DELETE FROM c"])).rejects.toThrow("outcome unknown");
  expect(requests).toBe(1);
  server?.close();
  await expect(client.transact(["DELETE FROM c"])).rejects.toThrow(/^http.*ECONNREFUSED/);
});

test("a result without its last line is an error", async () => {
  const client = await clientOf((_request, response) => void response.end('{"columns":["id"]}\n{"row":[1,["a"]]}\n'));
  await expect(client.query("SELECT 1")).rejects.toThrow("ends before the last row");
});

test("a query goes on to the next agent if its result breaks off", async () => {
  const whole = await clientOf(
    (_request, response) => void response.end('{"columns":["n"]}\n{"row":[1,[7]]}\n{"eoq":{}}\n'),
  );
  const client = new PatinaClient([(await clientOf(breakingOff)).url, whole.url]);
  expect(await client.query("SELECT 7 AS n")).toEqual({ columns: ["n"], rows: [[7]] });
});

test("a caller that leaves a stream closes its connection", async () => {
  let closed: Promise<unknown> | undefined;
  const client = await clientOf((_request, response) => {
    closed = once(response, "close");
    response.write('{"n":1}\n');
  });
  const events = client.events("/", { timeoutMs: 0 });
  expect((await events.next()).value).toEqual({ n: 1 });
  await events.return();
  await expect(closed).resolves.toEqual([]);
});

const problem =
  (status: number, code: string): RequestListener =>
  (_request, response) => {
    response
      .writeHead(status, { "content-type": "application/problem+json" })
      .end(JSON.stringify({ code, detail: code, line: 7 }));
  };

test.each([
  { first: breakingOff, goesOn: true },
  { first: problem(503, "not-ready"), goesOn: true },
  { first: problem(503, "switched-off"), goesOn: false },
  { first: problem(404, "row-absent"), goesOn: false },
])("a repeatable call goes on after a silence or a refusal, and a write never: %#", async ({ first, goesOn }) => {
  const methods: unknown[] = [];
  const second = await clientOf(({ method }, response) => void response.end(String(methods.push(method))));
  const urls = [(await clientOf(first)).url, second.url];
  await new PatinaClient(urls).call(API.listMembers).catch(() => undefined);
  await expect(new PatinaClient(urls).transact(["DELETE FROM c"])).rejects.toHaveProperty("code");
  expect(methods).toEqual(goesOn ? ["GET"] : []);
});

test("an agent's own error keeps its details, and counts more than the next agent's silence", async () => {
  const urls = [(await clientOf(problem(503, "not-ready"))).url, (await clientOf(breakingOff)).url];
  await expect(new PatinaClient(urls).call(API.listMembers)).rejects.toMatchObject({
    code: "not-ready",
    details: { line: 7 },
  });
});

test("a declared status is an answer, unless an agent or a proxy sends an error with it", async () => {
  const revoked = { ready: false, code: "agent-unreachable" };
  const unready = await clientOf((_request, response) => {
    response.writeHead(503, { "content-type": "application/json" }).end(JSON.stringify(revoked));
  });
  expect(await unready.call(API.getReadiness)).toEqual(revoked);
  const lacking = await clientOf(problem(404, "bad-request"));
  await expect(lacking.call(API.getPlacement, { path: { app: "web" } })).rejects.toMatchObject({ code: "bad-request" });
  const proxy = await clientOf((_request, response) => {
    response.writeHead(503, { "content-type": "application/json" }).end('{"message":"no upstream"}');
  });
  await expect(proxy.call(API.getPlacement, { path: { app: "web" } })).rejects.toThrow("answered 503");
});

test("a missing route is told from an unknown worker by the error's code", async () => {
  const [lacking, knowing] = [
    await clientOf(problem(404, "bad-request")),
    await clientOf(problem(404, "member-unknown")),
  ];
  const path = { name: "nosuch" };
  expect(await lacking.callIfRouteExists(API.getWorker, { path })).toBeUndefined();
  await expect(lacking.call(API.getWorker, { path })).rejects.toThrow("runs an older release");
  await expect(knowing.callIfRouteExists(API.getWorker, { path })).rejects.toMatchObject({ code: "member-unknown" });
});

test.each(["", ".", ".."])("the name %j is refused, since a URL would drop it", async (name) => {
  const client = await clientOf(breakingOff);
  await expect(client.call(API.removeWorker, { path: { name } })).rejects.toMatchObject({ code: "bad-request" });
});

test("the authorities are parsed once for all connections", async () => {
  const client = await clientOf(() => undefined);
  onTestFinished(useIdentity({ authorize: async () => undefined, authorities: () => tls.rootCertificates[0] ?? "" }));
  const connect = vi.spyOn(tls, "connect");
  onTestFinished(() => connect.mockRestore());
  const secure = new PatinaClient(client.url.replace("http:", "https:"));
  // The server speaks no TLS, so each request needs a new connection.
  for (let n = 0; n < 3; n++) await expect(secure.request("/")).rejects.toThrow("does not answer");
  const contexts = connect.mock.calls.map(([options]) => (options as tls.ConnectionOptions).secureContext);
  expect([contexts.length, new Set(contexts).size, contexts.includes(undefined)]).toEqual([3, 1, false]);
});
