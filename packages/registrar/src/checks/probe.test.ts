/** Probes against real servers. The comparison with a real Consul, which also has gRPC, is in `ops/e2e`. */
import { once } from "node:events";
import { createServer, type RequestListener, type ServerResponse } from "node:http";
import { type AddressInfo, createServer as createRawServer } from "node:net";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { must } from "@patina/base";
import { type Dialect, readService } from "@patina/consul-protocol";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { isProbed, probe } from "./probe.ts";

const server = createServer((request, response) => {
  const [, code = "", ...next] = (request.url ?? "").split(/[/?]/);
  let body = "";
  request.on("data", (piece) => (body += String(piece)));
  request.on("end", () => {
    if (code === "never") return;
    if (code === "loop") response.writeHead(302, { location: "/loop" }).end();
    else response.writeHead(Number(code), { location: `/${next.join("/")}` }).end(`${request.method} ${body}`);
  });
});
const own = { host: "127.0.0.1", port: 0 };

beforeAll(async () => {
  await once(server.listen(0, own.host), "listening");
  own.port = (server.address() as AddressInfo).port;
});
afterAll(() => server.close().closeAllConnections());

async function run(check: object, dialect: Dialect = "request"): Promise<string> {
  const first = readService({ name: "a", check: { timeout: "50s", ...check } }, dialect).service.checks.find(isProbed);
  const { status, output } = await probe(must(first, "a check"), own, () => [], new AbortController().signal);
  return `${status} ${output.replace(`127.0.0.1:${own.port}`, "OWN")}`;
}

test.each([
  [{ http: "/204" }, "passing HTTP GET http://OWN/204: 204 No Content"],
  [{ http: "/429" }, "warning HTTP GET http://OWN/429: 429 Too Many Requests Output: GET"],
  [{ http: "/302/503", method: "PUT", body: "b" }, /^critical .* 503 Service Unavailable Output: GET$/],
  [{ http: "/307/503", method: "PUT", body: "b" }, /^critical .* 503 Service Unavailable Output: PUT b$/],
  [{ http: "/302/200", disable_redirects: true }, /^critical .* 302 Found/],
  [{ http: "/loop" }, /^critical .* stopped after 10 redirects/],
  [{ http: "/never", timeout: "100ms" }, /^critical .* no answer within 0.1 s/],
  [{ http: "/500", output_max_size: 4 }, /^critical HTTP$/],
  [{ tcp: true }, "passing TCP connect OWN: Success"],
  [{ tcp: true, tcp_use_tls: true }, /^critical TCP connect OWN: ./],
])("%j", async (check, wanted) => expect(await run(check)).toMatch(wanted));

test("in Patina's own files, a redirect passes", async () => {
  expect(await run({ http: "/302/503" }, "patina")).toMatch(/^passing/);
});

test("an output has neither the password nor the query of its URL", async () => {
  expect(await run({ http: `http://a:secret@127.0.0.1:${own.port}/500?token=secret` })).not.toContain("secret");
});

test("a gRPC check of a server that speaks something else fails", async () => {
  expect(await run({ grpc: `127.0.0.1:${own.port}` })).toMatch(/^critical gRPC check OWN: ./);
});

const OK = "HTTP/1.1 200 OK\r\n";

test.each([
  ["bare line feeds", "HTTP/1.1 200 OK\nContent-Type: text/plain\n\nok\n", "passing"],
  ["its length twice", `${OK}Content-Length: 2\r\nContent-Length: 2\r\n\r\nok`, "passing"],
  [
    "a length and chunks",
    `${OK}Content-Length: 2\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n`,
    "passing",
  ],
  ["a space before a colon", `${OK}Server : x\r\n\r\n`, "passing"],
  ["a folded header", `${OK}Server: x\r\n y\r\n\r\n`, "passing"],
  ["a huge header", `${OK}Cookie: ${"x".repeat(200_000)}\r\n\r\n`, "passing"],
  ["an interim head", `HTTP/1.1 100 Continue\r\n\r\n${OK}Content-Length: 0\r\nContent-Length: 0\r\n\r\n`, "passing"],
  ["another version", "HTTP/1.2 200\r\n\r\n", "passing"],
  ["a body that is too long", `${OK}Content-Length: 1\r\n\r\nok`, "passing"],
  ["bare line feeds and a failure", "HTTP/1.1 503 Busy\n\nlater", "critical"],
  ["its length twice and a failure", "HTTP/1.1 500 No\r\nContent-Length: 0\r\nContent-Length: 0\r\n\r\n", "critical"],
  ["no end of its head", OK, "critical"],
  ["another protocol", "SSH-2.0-OpenSSH 200\r\n", "critical"],
])("a reply with %s is judged by its status, as in Consul", async (_, reply, wanted) => {
  const script = createRawServer((socket) => socket.on("error", () => undefined).once("data", () => socket.end(reply)));
  onTestFinished(() => void script.close());
  await once(script.listen(0, own.host), "listening");
  const http = `http://${own.host}:${(script.address() as AddressInfo).port}/`;
  expect((await run({ http })).split(" ")[0]).toBe(wanted);
});

/** Returns the URL of a server that lasts for one test. */
async function serving(listener: RequestListener): Promise<string> {
  const other = createServer(listener);
  onTestFinished(() => other.close().closeAllConnections());
  await once(other.listen(0, own.host), "listening");
  return `http://${own.host}:${(other.address() as AddressInfo).port}/`;
}

/** Runs a check that passes, and returns the response whose body is still open. */
async function openResponse(code: number, check: object = {}): Promise<ServerResponse> {
  let open: ServerResponse | undefined;
  const http = await serving((_, response) => {
    open = response.writeHead(code, { location: `http://${own.host}:${own.port}/200` });
    response.write("first part");
  });
  expect(await run({ http, ...check })).toMatch(/^passing/);
  return must(open, "a response");
}

test.each([200, 302])("the body of a %i is still being read after the check has passed", async (code) => {
  const startMs = performance.now();
  const response = await openResponse(code);
  // A whole probe gives a hang-up the time to arrive. On a busy computer, the second for the body may be over by then.
  await run({ http: "/204" });
  expect(response.destroyed && performance.now() - startMs < 900).toBe(false);
});

test("a body that stalls is given up long before the check's timeout", async () => {
  const response = await openResponse(200, { timeout: "1h" });
  await expect.poll(() => response.destroyed, { timeout: 20_000 }).toBe(true);
});

test("an endless body is read only in part", async () => {
  const response = await openResponse(200);
  const { socket } = response;
  const chunk = Buffer.alloc(64 << 10);
  const endless = new Readable({ read: () => void endless.push(chunk) });
  await expect(pipeline(endless, response)).rejects.toThrow("Premature close");
  // The kernel's buffers hold a few megabytes.
  expect(socket?.bytesWritten).toBeLessThan(32 << 20);
});

test.each([
  ["a – b 😀 é", "", "utf8"],
  ["a – b 😀 é", "ü", "utf8"],
  ["é", "", "latin1"],
  ["é", "ü", "utf8"],
] as const)("the header %s with the body '%s' is sent as %s", async (value, body, encoding) => {
  const http = await serving((request, response) => {
    const sent = Buffer.from(String(request.headers["x-note"]), "latin1").toString(encoding);
    response.writeHead(500).write(`${sent}|`, () => request.pipe(response));
  });
  expect(await run({ http, method: "POST", body, header: { "X-Note": [value] } })).toContain(
    `Output: ${value}|${body}`,
  );
});
