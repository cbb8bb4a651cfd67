/** Failover between servers that are down, silent, or break off. */
import { getEventListeners, once } from "node:events";
import { createServer, type RequestListener } from "node:http";
import { type AddressInfo, createServer as createTcpServer } from "node:net";
import { rootCertificates } from "node:tls";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, onTestFinished, test, vi } from "vitest";
import { followApp } from "./followed-app.ts";
import { connect, withOptions } from "./patina.ts";

setFlagsFromString("--expose-gc");
const collectGarbage = runInNewContext("gc") as () => void;

async function serve(answer: RequestListener): Promise<{ url: string; requests: number; close: () => void }> {
  const server = createServer((request, response) => {
    served.requests++;
    request.resume().once("end", () => answer(request, response));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const served = { url, requests: 0, close: () => server.close().closeAllConnections() };
  onTestFinished(served.close);
  return served;
}

const healthy: RequestListener = (_, response) => void response.end('{"columns":["n"]}\n{"row":[1,[7]]}\n{"eoq":{}}\n');
const FAULTS: [string, RequestListener][] = [
  ["closes the connection", ({ socket }) => void socket.destroy()],
  ["resets the connection", ({ socket }) => void socket.resetAndDestroy()],
  ["stays silent", () => collectGarbage()],
  ["stalls in its answer", (_, response) => void response.write("{", () => collectGarbage())],
  ["is behind a proxy that gives up", (_, response) => void response.writeHead(504).end("Gateway Timeout")],
];

test.each(FAULTS)("when an agent %s, a write is not repeated, and calls go on to the next", async (_, fault) => {
  const [a, b] = [await serve(fault), await serve(healthy)];
  const writer = connect([a.url, b.url], { timeoutMs: 2000 });
  const reading = connect([a.url, b.url], { timeoutMs: 2000 }).query`SELECT n FROM c`;
  await expect(writer.execute`UPDATE c SET n = n + 1`).rejects.toMatchObject({
    code: "outcome-unknown",
    retryable: false,
  });
  expect(await reading).toEqual([{ n: 7 }]);
  expect([a.requests, b.requests]).toEqual([2, 1]);
  await writer.execute`UPDATE c SET n = n + 1`;
  expect([a.requests, b.requests]).toEqual([2, 2]);
});

test("concurrent reads and writes all succeed while the first agent is down", async () => {
  const [a, b] = [await serve(healthy), await serve(healthy)];
  a.close();
  const patina = connect([a.url, b.url]);
  await Promise.all(
    Array.from({ length: 100 }, async (_, n) => (n < 50 ? patina.query`SELECT 1` : patina.execute`DELETE FROM c`)),
  );
  expect(b.requests).toBe(100);
  await expect(connect(a.url).execute`DELETE FROM c`).rejects.toMatchObject({
    code: "agent-unreachable",
    retryable: true,
  });
});

test("a request that an agent is not ready for goes to the next one", async () => {
  const a = await serve((_, response) => void response.writeHead(503).end('{"code":"not-ready"}'));
  const b = await serve((_, response) => void response.end('{"result":"found"}'));
  await connect([a.url, b.url]).execute`DELETE FROM c`;
  expect(await connect([a.url, b.url]).resolve("web")).toEqual({ result: "found" });
  expect([a.requests, b.requests]).toEqual([2, 2]);
});

test("a wrong statement goes to no other agent", async () => {
  const a = await serve((_, response) => void response.writeHead(400).end('{"code":"sql-error"}'));
  const b = await serve(healthy);
  await expect(connect([a.url, b.url]).execute`DELETE`).rejects.toMatchObject({ code: "sql-error" });
  await expect(connect(b.url).execute`DELETE FROM c WHERE n = ${NaN}`).rejects.toMatchObject({ code: "bad-request" });
  expect(b.requests).toBe(0);
});

test("a write goes on to the next agent after a wrong URL, or a connection that ends before TLS", async () => {
  const closing = createTcpServer((socket) => socket.resume().end());
  await once(closing.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void closing.close());
  const { port } = closing.address() as AddressInfo;
  const last = await serve(healthy);
  await connect([`127.0.0.1:${port}`, `localhost:${port}`, `https://127.0.0.1:${port}`, last.url])
    .execute`DELETE FROM c`;
  expect(last.requests).toBe(1);
});

test("a watch leaves an agent that never begins its answer", async () => {
  const silent = await serve(() => undefined);
  const router = await serve(
    (_, response) => void response.write('{"snapshot":{"app":"a","regions":[],"complete":true},"token":"1"}\n'),
  );
  const watch = connect([silent.url, router.url], { timeoutMs: 200 }).watch("a");
  expect((await watch.next()).value).toMatchObject({ result: "absent" });
  await watch.return();
});

test.each([
  ["ends before its last row", '{"columns":["n"]}\n{"row":[1,[1]]}\n{"ro'],
  ["ends because its agent stops", '{"columns":["n"]}\n{"error":"stopping","code":"not-ready"}\n'],
])("an answer that %s is fetched from the next agent", async (_, text) => {
  const [a, b] = [await serve((__, response) => void response.end(text)), await serve(healthy)];
  expect(await connect([a.url, b.url]).query`SELECT n FROM c`).toEqual([{ n: 7 }]);
});

test("a deadline or a signal ends a call, and leaves the outcome of a write unknown", async () => {
  const [silent, next] = [await serve(() => undefined), await serve(healthy)];
  const late = connect([silent.url, next.url], { timeoutMs: 600_000, deadlineMs: 200 });
  await expect(late.query`SELECT 1`).rejects.toMatchObject({ code: "agent-unreachable" });
  const over = new AbortController();
  const aborting = await serve(() => over.abort(new Error("enough")));
  const patina = withOptions(connect([aborting.url, next.url]), { signal: over.signal });
  await expect(patina.execute`DELETE FROM c`).rejects.toMatchObject({ code: "outcome-unknown" });
  await expect(patina.execute`DELETE FROM c`).rejects.toThrow(/^enough$/);
  expect([aborting.requests, next.requests]).toEqual([1, 0]);
});

test("a stream throws at wrong URLs, reports other failures, and ends at once while it waits", async () => {
  await expect(connect(["worker-1:8080", "worker-2"]).live`SELECT 1`.next()).rejects.toMatchObject({
    hint: expect.stringContaining("https://"),
  });
  const busy = await serve((_, response) => void response.writeHead(429).end('{"code":"too-many"}'));
  const idle = await serve((_, response) => void response.write(" "));
  const retried: string[] = [];
  const rows = connect([busy.url, idle.url], { onRetry: ({ code }) => retried.push(code) }).live`SELECT 1`;
  const waiting = rows.next();
  await vi.waitFor(() => expect(idle.requests).toBe(1), { timeout: 60_000 });
  await rows.return();
  expect([await waiting, retried]).toEqual([{ done: true, value: undefined }, ["too-many"]]);
});

test("a live query of an agent without marks yields after each read", async () => {
  const earlier = await serve((_, response) => void response.write('{"columns":["n"]}\n{"row":[1,[7]]}\n{"eoq":{}}\n'));
  const rows = connect(earlier.url).live`SELECT n FROM c`;
  expect((await rows.next()).value).toEqual([{ n: 7 }]);
  await rows.return();
});

test("a write passes over a revoked host, and over an agent that finishes no handshake", async () => {
  const frozen = createTcpServer((socket) => socket.resume());
  await once(frozen.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void frozen.close());
  const revoked = await serve((_, response) => void response.writeHead(502).end('{"code":"agent-unreachable"}'));
  const last = await serve(healthy);
  const urls = [`https://127.0.0.1:${(frozen.address() as AddressInfo).port}`, revoked.url, last.url];
  await connect(urls, { ca: rootCertificates.join("\n"), timeoutMs: 3000 }).execute`DELETE FROM c`;
  expect([revoked.requests, last.requests]).toEqual([1, 1]);
});

test("a timeout may be endless, and a deadline that has passed sends nothing", async () => {
  const agent = await serve(healthy);
  await connect(agent.url, { timeoutMs: Infinity }).execute`DELETE FROM c`;
  await expect(connect(agent.url, { deadlineMs: -5 }).execute`DELETE FROM c`).rejects.toMatchObject({
    retryable: true,
  });
  expect(agent.requests).toBe(1);
});

test("a live query stays at the next agent, although that one does not know its id", async () => {
  const rowsOf = (n: number): string => `{"columns":["n"]}\n{"row":[1,[${n}]]}\n{"eoq":{"change_id":5}}\n`;
  const a = await serve((_, response) => void response.setHeader("corro-query-id", "a").end(rowsOf(1)));
  const b = await serve(({ method }, response) => {
    if (method === "GET") response.writeHead(404).end('{"code":"subscription-unknown"}');
    else response.write(rowsOf(2));
  });
  const seen: unknown[] = [];
  for await (const rows of connect([a.url, b.url]).live`SELECT n FROM c`) if (seen.push(...rows) === 2) break;
  expect([seen, a.requests, b.requests]).toEqual([[{ n: 1 }, { n: 2 }], 1, 2]);
});

test("mistakes of the program are refused before anything is sent, and no error shows the token", async () => {
  const refusal = expect.objectContaining({ code: "bad-request", message: expect.not.stringContaining("secret") });
  const url = "http://127.0.0.1:1";
  for (const options of [{ token: "secret\nsecret" }, { token: "secret€" }, { timeoutMs: NaN }, { timeoutMs: -1 }])
    expect(() => connect(url, options)).toThrow(refusal);
  const patina = connect(url, { token: "read from a file\n" });
  await expect(patina.query`SELECT '\u'`).rejects.toEqual(refusal);
  await expect(patina.resolve("..")).rejects.toEqual(refusal);
  await expect(patina.watch("..").next()).rejects.toEqual(refusal);
});

test("no list waits for a first agent that is frozen, and that agent has one trial at a time", async () => {
  let isFrozen = true;
  const found = (app: string): string => `{"result":"found","app":"${app}"}`;
  const held: (() => void)[] = [];
  const a = await serve((_, response) => {
    if (!isFrozen) response.end(found("a"));
    else if (a.requests === 1) response.destroy();
    else held.push(() => response.end(found("a")));
  });
  const b = await serve((_, response) => void response.end(found("b")));
  const patina = connect([a.url, b.url]);
  const answering = async (): Promise<string> => (await patina.endpoints("web")).app;
  await expect.poll(async () => [await answering(), held.length]).toEqual(["b", 1]);
  expect([await answering(), await answering(), a.requests]).toEqual(["b", "b", 2]);
  isFrozen = false;
  for (const answer of held) answer();
  await expect.poll(answering).toBe("a");
});

test("a watch does not return to a first agent that cannot tell where the app is", async () => {
  const lineOf = (more: object): string => `${JSON.stringify({ snapshot: { regions: [], ...more }, token: "1" })}\n`;
  const a = await serve((_, response) => {
    if (a.requests === 1) response.destroy();
    else
      response.write(
        lineOf(a.requests === 2 ? { missing: [], complete: false } : { app: "a", endpoints: [], complete: true }),
      );
  });
  const b = await serve((_, response) => void response.write(lineOf({ app: "b", endpoints: [], complete: true })));
  const retried: unknown[] = [];
  const seen: string[] = [];
  for await (const { app } of connect([a.url, b.url], { onRetry: (error) => retried.push(error) }).watch("web"))
    if (seen.push(app) === 2) break;
  expect([seen, a.requests, b.requests, retried.length]).toEqual([["b", "a"], 4, 1, 1]);
});

const refusing =
  (status: number, text: string, type = "application/json"): RequestListener =>
  (_, response) =>
    void response.writeHead(status, { "content-type": type }).end(text);
/** With whether the answer proves that a write has not run. */
const DENIALS: [string, RequestListener, boolean][] = [
  ["refuses the token", refusing(401, '{"code":"credential-refused"}'), true],
  ["misses a right", refusing(403, '{"code":"right-missing"}'), true],
  ["lacks the route", refusing(404, '{"code":"bad-request"}'), true],
  ["is a proxy without a route", refusing(404, "<h1>Not Found</h1>", "text/html"), false],
  ["is a proxy with a login page", refusing(200, "<h1>Sign in</h1>", "text/html"), false],
];

test.each(DENIALS)("an address that %s pins no call and no stream", async (_, denial, isProof) => {
  const a = await serve(denial);
  const b = await serve((request, response) => {
    if (request.url?.includes("/watch")) response.write('{"snapshot":{"regions":[],"endpoints":[],"complete":true}}\n');
    else if (request.method === "GET") response.end('{"result":"found"}');
    else healthy(request, response);
  });
  const client = (...urls: string[]): ReturnType<typeof connect> => connect(urls, { onRetry: () => undefined });
  expect(await client(a.url, b.url).resolve("web")).toEqual({ result: "found" });
  expect(await client(a.url, b.url).table("c").get({ id: 1 })).toMatchObject({ row: { result: "found" } });
  for (const stream of [client(a.url, b.url).live`SELECT 1`, client(a.url, b.url).watch("web")]) {
    expect((await stream.next()).done).toBe(false);
    await stream.return();
  }
  [a.requests, b.requests] = [0, 0];
  const reader = client(a.url, b.url);
  for (let n = 0; n < 2; n++) expect(await reader.query`SELECT n FROM c`).toEqual([{ n: 7 }]);
  expect([a.requests, b.requests]).toEqual([1, 2]);

  const writer = client(a.url, b.url);
  const [first] = await Promise.allSettled([writer.execute`DELETE FROM c`]);
  await writer.execute`DELETE FROM c`;
  expect([first.status, a.requests, b.requests]).toEqual(isProof ? ["fulfilled", 2, 4] : ["rejected", 2, 3]);
});

test.each(DENIALS)("beside an address that %s, a wrong token is thrown once both have refused", async (_, denial) => {
  const [a, b] = [await serve(denial), await serve(refusing(401, '{"code":"credential-missing"}'))];
  const patina = connect([a.url, b.url], { onRetry: () => undefined });
  await expect(patina.query`SELECT 1`).rejects.toMatchObject({ code: "credential-missing" });
  await expect(patina.watch("web").next()).rejects.toMatchObject({ code: "credential-missing" });
  expect([a.requests, b.requests]).toEqual([2, 2]);
});

test("a statement that is not allowed goes to no other agent, also in a live query", async () => {
  const [a, b] = [await serve(refusing(403, '{"code":"sql-not-allowed"}')), await serve(healthy)];
  const patina = connect([a.url, b.url]);
  await expect(patina.query`PRAGMA x`).rejects.toMatchObject({ code: "sql-not-allowed" });
  await expect(patina.live`PRAGMA x`.next()).rejects.toMatchObject({ code: "sql-not-allowed" });
  expect(b.requests).toBe(0);
});

test("a long-lived signal has one listener during calls, and keeps nothing of them afterwards", async () => {
  const { signal } = new AbortController();
  const derive = vi.spyOn(AbortSignal, "any");
  onTestFinished(() => derive.mockRestore());
  const listeners = new Set<number>();
  const agent = await serve((request, response) => {
    listeners.add(getEventListeners(signal, "abort").length);
    if (request.url?.includes("/watch")) response.write('{"snapshot":{"regions":[],"endpoints":[],"complete":true}}\n');
    else if (request.method === "GET") response.end('{"result":"found"}');
    else healthy(request, response);
  });
  const patina = connect(agent.url, { signal });
  const useAll = async (): Promise<void> => {
    await Promise.all([patina.query`SELECT 1`, patina.execute`DELETE FROM c`, patina.endpoints("web", { signal })]);
    for await (const rows of patina.live`SELECT 1`) if (rows.length > 0) break;
    (await followApp(patina, "web", { signal })).close();
    await expect(followApp(patina, "..")).rejects.toMatchObject({ code: "bad-request" });
  };
  await Promise.all(Array.from({ length: 20 }, useAll));
  expect([...listeners]).toEqual([1]);
  await expect.poll(() => getEventListeners(signal, "abort")).toEqual([]);
  // Node 20 never forgets a signal that was derived in this way.
  expect(derive).not.toHaveBeenCalled();
});
