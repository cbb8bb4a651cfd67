/** Checks that dial another address than their host's, against real servers. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { must } from "@patina/base";
import { needsLinux } from "@patina/base/testing";
import { readService } from "@patina/consul-protocol";
import { Issuer } from "@patina/security/testing";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { isProbed, probe } from "./probe.ts";
import { addressLookupFor } from "./check-addresses.ts";

/** Nothing listens at the address of its name. */
const WORKER = { host: "worker.invalid", resolved: ["127.0.0.2"], inner: ["127.0.0.1"] };
const dir = mkdtempSync(join(tmpdir(), "patina-checks-"));
const servers: Server[] = [];
let [plainPort, securePort] = [0, 0];

/** Fails, so that the output has what the server has seen. */
const echo: RequestListener = ({ headers, socket }, response) =>
  response.writeHead(500).end(`host ${headers.host}, name ${(socket as Partial<TLSSocket>).servername}`);

async function listen(server: Server): Promise<number> {
  servers.push(server);
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

beforeAll(async () => {
  const issuer = new Issuer(Date.now());
  const authority = await issuer.authority("company");
  writeFileSync(join(dir, "company.pem"), authority.certificate);
  const { certificate: cert, key } = await issuer.pair(authority, {
    node: "0".repeat(32),
    hosts: [WORKER.host, "shop.invalid", "192.0.2.7"],
  });
  [plainPort, securePort] = [await listen(createServer(echo)), await listen(createSecureServer({ cert, key }, echo))];
});
afterEach(() => void vi.unstubAllEnvs());
afterAll(() => {
  for (const server of servers) server.close().closeAllConnections();
  rmSync(dir, { recursive: true });
});

async function run(check: object, port: number, isImplied = true): Promise<string> {
  const first = readService({ name: "a", check: { timeout: "50s", ...check } }, "request").service.checks.find(
    isProbed,
  );
  const own = { host: WORKER.host, port };
  const { output } = await probe(
    must(first, "a check"),
    own,
    addressLookupFor(WORKER, isImplied),
    new AbortController().signal,
  );
  return output.replaceAll(`:${port}`, ":PORT");
}

test("a check reaches the inner address, and its output and Host have the worker's name", async () => {
  expect(await run({ tcp: true }, plainPort)).toBe("TCP connect worker.invalid:PORT: Success");
  expect(await run({ http: "/" }, plainPort)).toContain("host worker.invalid:PORT,");
});

test(
  "a check that names the worker dials only the address of that name",
  needsLinux("loopback addresses beside 127.0.0.1"),
  async () => {
    expect(await run({ tcp: `${WORKER.host}:${plainPort}` }, plainPort, false)).toContain("ECONNREFUSED 127.0.0.2");
  },
);

test("other hosts are left to the resolver", () => {
  expect(addressLookupFor(WORKER, true)("db.invalid")).toEqual([]);
});

test.each([
  [{}, "host worker.invalid:PORT, name worker.invalid"],
  [{ header: { Host: ["shop.invalid"] } }, "host shop.invalid, name shop.invalid"],
  [{ tls_server_name: "shop.invalid" }, "host worker.invalid:PORT, name shop.invalid"],
  [{ tls_server_name: "other.invalid" }, "does not match certificate's altnames"],
  [{ tls_server_name: "192.0.2.7" }, "host worker.invalid:PORT, name false"],
  [{ tls_server_name: "192.0.2.8" }, "does not match certificate's altnames"],
])("HTTPS with the system's authorities and %j", async (more, wanted) => {
  vi.stubEnv("SSL_CERT_DIR", dir);
  expect(await run({ http: `https://${WORKER.host}:${securePort}/`, ...more }, securePort)).toContain(wanted);
});

test("TLS needs a known authority, unless the check says otherwise", async () => {
  const check = { tcp: true, tcp_use_tls: true };
  expect(await run(check, securePort)).toContain("unable to get local issuer certificate");
  expect(await run({ http: `https://${WORKER.host}:${securePort}/` }, securePort)).toContain(
    "unable to get local issuer certificate",
  );
  expect(await run({ ...check, tls_skip_verify: true }, securePort)).toContain("Success");
  vi.stubEnv("SSL_CERT_FILE", join(dir, "company.pem"));
  expect(await run(check, securePort)).toContain("Success");
});

test.each<[string, string, (socket: Socket) => unknown]>([
  ["closes at once", "critical", (socket) => socket.end()],
  ["greets and closes", "passing", (socket) => socket.end("hello")],
  ["stays open", "passing", () => undefined],
])("a published port on loopback that %s is %s", async (_, status, onConnection) => {
  const port = await listen(createServer().on("connection", onConnection));
  const check = readService({ name: "a", check: { tcp: true } }, "request").service.checks.find(isProbed);
  const address = { host: "127.0.0.1", port, isPublished: true };
  expect(await probe(must(check, "a check"), address, () => [], new AbortController().signal)).toMatchObject({
    status,
  });
});

test("a gRPC check over TLS asks for HTTP/2, which a server of HTTP/1.1 refuses", async () => {
  const check = { grpc: `127.0.0.1:${securePort}`, GRPCUseTLS: true, TLSSkipVerify: true };
  expect(await run(check, securePort)).toMatch(/^gRPC check 127\.0\.0\.1:PORT: .*no application protocol/);
});

test.each([
  ["192.0.2.7", "Success"],
  ["192.0.2.8", "does not match certificate's altnames"],
])("a TCP check verifies the certificate against the IP address %s", async (name, wanted) => {
  vi.stubEnv("SSL_CERT_DIR", dir);
  expect(await run({ tcp: true, tcp_use_tls: true, tls_server_name: name }, securePort)).toContain(wanted);
});
