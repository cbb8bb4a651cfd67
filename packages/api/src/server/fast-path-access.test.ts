/** The fast path admits no request that the normal route rejects. */
import { X509Certificate } from "node:crypto";
import { text } from "node:stream/consumers";
import { connect } from "node:tls";
import { asAppError } from "@patina/base";
import { certificateId, type KeyPair, signIdentity } from "@patina/security";
import { Issuer } from "@patina/security/testing";
import { Hono } from "hono";
import { afterAll, expect, test } from "vitest";
import type { ApiRequest } from "../access/api-request.ts";
import { Guard } from "../access/guard.ts";
import { hashOf } from "../access/token-text.ts";
import type { ServerBindings } from "../access/middleware.ts";
import { apiRequestOf } from "../access/node-request.ts";
import { serveApi } from "./server.ts";

const NOW = Date.now();
const TOKEN = `patina_${"1".repeat(16)}_${"a".repeat(43)}`;
const LOOKUP = { right: "discover", route: "GET /" } as const;
const host = "127.0.0.1";
const node = "0a".repeat(16);
const issuer = new Issuer(NOW);
const iad = await issuer.authority("iad");
const fra = await issuer.authority("fra");
const client = await issuer.client(iad);
const revoked = await issuer.client(iad);
const guard = new Guard({
  mode: "enforce",
  cluster: "iad",
  names: new Set(),
  isRevoked: (id) => id === certificateId(new X509Certificate(revoked.certificate).serialNumber),
  tokenOf: (id) => ({ id, name: "ci", right: "read", hash: hashOf(TOKEN), expiresMs: NOW + 1 }),
  authoritiesOf: (cluster) => [new X509Certificate((cluster === "iad" ? iad : fra).certificate)],
  wallMs: () => NOW,
  now: () => ({ monotonicMs: 0, wallMs: NOW }),
  onRefused: () => undefined,
  onUnfit: () => undefined,
  onOperated: () => undefined,
});
const app = new Hono().get("*", async (c) => {
  const { incoming, outgoing, anonymous } = c.env as ServerBindings;
  return c.text(await outcomeOf(apiRequestOf(incoming, anonymous, outgoing)));
});
const agent = await issuer.pair(iad, { node, hosts: [host] });
const server = await serveApi(
  app,
  { host, port: 0 },
  {
    guard,
    anonymous: "discover",
    certificate: { ca: iad.certificate, cert: agent.certificate, key: agent.key },
    direct: (url) => (url === "/cached" ? { status: 200, json: '"cached"', bytes: 8 } : undefined),
  },
);
afterAll(async () => server.close());

async function outcomeOf(request: ApiRequest): Promise<string> {
  return guard.admit(request, LOOKUP).then(
    () => "admitted",
    (thrown: unknown) => asAppError(thrown).code,
  );
}

async function get(path: string, headers: readonly string[], pair?: KeyPair): Promise<string> {
  const socket = connect({ host, port: server.port, ca: iad.certificate, cert: pair?.certificate, key: pair?.key });
  socket.write([`GET ${path} HTTP/1.1`, ...headers, "Connection: close", "", ""].join("\r\n"));
  return text(socket);
}

const HOST = "Host: localhost";
const BEARER = `Authorization: Bearer ${TOKEN}`;

test.each<[string, string[], KeyPair?]>([
  ["no credential", [HOST]],
  ["an IPv6 host", ["Host: [::1]:80"]],
  ["a token", [HOST, BEARER]],
  ["a certificate", [HOST], client],
])("a lookup with %s takes the fast path", async (_what, headers, pair) => {
  expect(await get("/cached", headers, pair)).toContain('"cached"');
});

test.each<[string, string, string[], KeyPair?]>([
  ["a revoked certificate", "credential-refused", [HOST], revoked],
  ["an expired certificate", "credential-refused", [HOST], await issuer.client(iad, "read", -1000)],
  ["another cluster's client certificate", "credential-refused", [HOST], await issuer.client(fra)],
  ["another cluster's member certificate", "right-missing", [HOST], await issuer.pair(fra, { node })],
  ["a token's id with another secret", "credential-refused", [HOST, BEARER.replace(/a$/, "b")]],
  ["a valid token after an invalid one", "credential-refused", [HOST, "authorization: Bearer x", BEARER]],
  ["a known host after an unknown one", "origin-refused", ["Host: other.example", HOST]],
  ["a malformed host", "400 Bad Request", ["Host: a:b:c"]],
  ["a path in the host", "400 Bad Request", ["Host: a/b.localhost"]],
  ["an impossible port", "400 Bad Request", ["Host: localhost:99999"]],
])("a lookup with %s gets %s on both paths", async (_what, outcome, headers, pair) => {
  expect(await get("/normal", headers, pair)).toContain(outcome);
  expect(await get("/cached", headers, pair)).toContain(outcome);
});

test.each([
  ["/a/%2e%2e/normal", HOST],
  [String.raw`/a\normal`, HOST],
  ["*", HOST],
  ["/normal", "Host: a:b:c"],
])("the invalid URL %s with %s gets a code and a remedy", async (path, hostHeader) => {
  const [head, body = ""] = (await get(path, [hostHeader])).split("\r\n\r\n");
  expect(head).toContain("400 Bad Request");
  expect(JSON.parse(body)).toMatchObject({ code: "bad-request", hint: expect.stringContaining("Host") });
});

test("a cached signed header works only at the address for which it was signed", async () => {
  const request: ApiRequest = {
    method: "GET",
    url: "/",
    host,
    origin: undefined,
    userAgent: undefined,
    authorization: await signIdentity(client, host, NOW),
    certificate: undefined,
    from: host,
    to: host,
    anonymous: undefined,
  };
  expect([await outcomeOf(request), guard.tryAdmitLookup(request)]).toEqual(["admitted", true]);
  const elsewhere = { ...request, to: "10.0.0.1" };
  expect([await outcomeOf(elsewhere), guard.tryAdmitLookup(elsewhere)]).toEqual(["credential-refused", false]);
});
