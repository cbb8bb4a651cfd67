/** The store behind a proxy, and with a certificate of a private authority. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, createServer as createSilentServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { openObjectStore } from "../open-object-store.ts";
import { type CompanyNetwork, startCompanyNetwork } from "../testing/s3/company-network.ts";
import { ignoredProxyWarning } from "./ignored-proxy.ts";
import { proxyFor } from "./proxy-choice.ts";
import { s3Error } from "./s3-error.ts";

const EMPTY = "<ListBucketResult><Name>bucket</Name><IsTruncated>false</IsTruncated></ListBucketResult>";
const server = createServer((_, answer) => answer.end(EMPTY));
const dir = mkdtempSync(join(tmpdir(), "patina-authorities-"));
const authority = join(dir, "company.pem");
let company: CompanyNetwork;
let connections = 0;

beforeAll(async () => {
  await once(server.on("connection", () => connections++).listen(0, "127.0.0.1"), "listening");
  company = await startCompanyNetwork(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  writeFileSync(authority, company.authority);
  writeFileSync(join(dir, "damaged.pem"), "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n");
});
beforeEach(() => {
  const keys = { AWS_ACCESS_KEY_ID: "test", AWS_SECRET_ACCESS_KEY: "test", AWS_EC2_METADATA_DISABLED: "true" };
  const env = { ...keys, AWS_PROFILE: undefined, HTTPS_PROXY: company.proxy };
  for (const name of Object.keys(process.env)) if (/_proxy$/i.test(name)) vi.stubEnv(name, undefined);
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
});
afterEach(() => void vi.unstubAllEnvs());
afterAll(() => {
  company.stop();
  server.close().closeAllConnections();
  rmSync(dir, { recursive: true });
});

const storeAt = (endpoint: string, connectMs = 60_000) =>
  openObjectStore(`s3://bucket?endpoint=${endpoint}`, { s3Limits: { attempts: 1, connectMs } });

test.each([
  ["SSL_CERT_DIR", dir],
  ["SSL_CERT_FILE", authority],
  ["NODE_EXTRA_CA_CERTS", authority],
])("%s counts though it is set after the start, through the proxy and without it", async (name, value) => {
  vi.stubEnv(name, value);
  expect(await storeAt(company.endpoint).list("")).toEqual([]);
  vi.stubEnv("HTTPS_PROXY", undefined);
  expect(await storeAt(company.localEndpoint).list("")).toEqual([]);
});

test.each(["127.0.0.1", "localhost"])("a proxy at https://%s needs a certificate of the host's CAs", async (host) => {
  vi.stubEnv("HTTPS_PROXY", company.secureProxy.replace("127.0.0.1", host));
  await expect(storeAt(company.endpoint).list("")).rejects.toThrow(/through the proxy .*certificate/);
  vi.stubEnv("SSL_CERT_FILE", authority);
  expect(await storeAt(company.endpoint).list("")).toEqual([]);
});

test("requests share a tunnel", async () => {
  vi.stubEnv("SSL_CERT_FILE", authority);
  const [store, before] = [storeAt(company.endpoint), connections];
  for (let request = 0; request < 10; request++) await store.list("");
  expect(connections - before).toBeLessThan(5);
});

test("an unknown authority is refused, through the proxy and on loopback", async () => {
  for (const endpoint of [company.endpoint, company.localEndpoint])
    await expect(storeAt(endpoint).list("")).rejects.toThrow("the store's certificate is not trusted");
});

test("a proxy's refusal is not taken for the store's, and shows no password", async () => {
  vi.stubEnv("HTTPS_PROXY", company.proxy.replace("se%40cret", "guessed"));
  await expect(storeAt(company.endpoint).list("")).rejects.toMatchObject({
    code: "object-store-unreachable",
    message: expect.stringMatching(/the proxy refuses .*Error: 127\.0\.0\.1:\d+ answers 407 for s3\.company/),
    hint: expect.stringContaining("NO_PROXY"),
  });
});

test("a proxy that does not find the store is named", async () => {
  await expect(storeAt("https://other.invalid").list("")).rejects.toThrow(/through the proxy .* answers 502/);
});

test("a silent proxy ends the request, and loses its connection", async () => {
  const open = new Set<Socket>();
  const silent = createSilentServer((socket) => open.add(socket.resume().on("close", () => open.delete(socket))));
  await once(silent.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void silent.close());
  vi.stubEnv("HTTPS_PROXY", `127.0.0.1:${(silent.address() as AddressInfo).port}`);
  await expect(storeAt(company.endpoint, 200).list("")).rejects.toMatchObject({
    hint: expect.stringContaining("HTTPS_PROXY"),
  });
  await expect.poll(() => open.size, { timeout: 60_000 }).toBe(0);
});

test.each([
  ["b.s3.example.net", "", true],
  ["b.s3.example.net", "example.net", false],
  ["b.s3.example.net", "other, .Example.NET", false],
  ["b.s3.example.net", "*.example.net", false],
  ["b.s3.example.net", "ample.net,,", true],
  ["b.s3.example.net", "*", false],
  ["example.net", "example.net:443", false],
  ["example.net", "example.net:9000", true],
  ["10.1.2.3", "10.0.0.0/8", false],
  ["10.1.2.3", "10.1.2.3", false],
  ["10.1.2.3", "2.3,10.2.0.0/16,10.0.0.0/99,fd00::/8", true],
  ["fd00::5", "fd00::/8", false],
  ["fd00::5", "[fd00:0::5]:443", false],
  ["localhost", "", false],
  ["127.0.0.2", "", false],
  ["::1", "", false],
])("%s with NO_PROXY=%s goes through the proxy: %s", (host, NO_PROXY, isProxied) => {
  expect(proxyFor(host, 443, { HTTPS_PROXY: "http://proxy:3128", NO_PROXY }) !== undefined).toBe(isProxied);
});

test.each([
  [{ https_proxy: "http://a:1", HTTPS_PROXY: "http://b:1" }, "http://a:1/"],
  [{ HTTPS_PROXY: " proxy:3128 " }, "http://proxy:3128/"],
  [{ HTTPS_PROXY: "socks5://proxy:1080" }, undefined],
  [{ HTTPS_PROXY: "" }, undefined],
  [{ HTTPS_PROXY: "http://ops:123#ss@proxy:3128" }, undefined],
  [{ HTTPS_PROXY: "http://ops:pa%23ss@proxy:3128/" }, "http://ops:pa%23ss@proxy:3128/"],
  [{ HTTPS_PROXY: "ops:50%off%40%de@proxy:3128" }, "http://ops:50%25off%2540%25de@proxy:3128/"],
])("%j names the proxy %s", (env, href) => {
  expect(proxyFor("example.net", 443, env)?.href).toBe(href);
});

test("a password with a stray % reaches the proxy", async () => {
  vi.stubEnv("HTTPS_PROXY", company.proxy.replace("se%40cret", "50%off"));
  await expect(storeAt(company.endpoint).list("")).rejects.toThrow("answers 407");
});

const AWS = "s3://bucket?region=eu-central-1";

test.each<[Record<string, string>, string, RegExp | undefined]>([
  [{ HTTPS_PROXY: "http://ops:pa#ss@proxy:3128" }, AWS, /^HTTPS_PROXY is ignored.*%23/],
  [{ https_proxy: "ops:12/ss@proxy:3128" }, AWS, /^https_proxy is ignored.*%2F/],
  [{ HTTPS_PROXY: "socks5://ops:pass@proxy:1080" }, AWS, /^HTTPS_PROXY is ignored.*no HTTP proxy/],
  [{ HTTPS_PROXY: "proxy:port" }, AWS, /^HTTPS_PROXY is ignored.*not a URL/],
  [{ ALL_PROXY: "http://proxy:3128" }, AWS, /^ALL_PROXY is ignored.* bucket\.s3\.eu-central-1\.amazonaws\.com /],
  [
    { http_proxy: "http://proxy:3128" },
    "s3://bucket?endpoint=http://10.0.0.1:9000",
    /^http_proxy is ignored.* 10\.0\.0\.1 /,
  ],
  [{ HTTP_PROXY: "http://proxy:3128" }, AWS, undefined],
  [{ HTTPS_PROXY: "http://proxy:3128", ALL_PROXY: "socks5://proxy" }, AWS, undefined],
  [{ HTTPS_PROXY: "socks5://proxy", NO_PROXY: ".amazonaws.com" }, AWS, undefined],
  [{ HTTPS_PROXY: "socks5://proxy" }, "s3://bucket?endpoint=https://[::1]:9000", undefined],
  [{ HTTPS_PROXY: "socks5://proxy" }, "file:///checkpoints", undefined],
])("%j with %s warns: %s", (env, store, warning) => {
  for (const [name, value] of Object.entries({ HTTPS_PROXY: undefined, ...env })) vi.stubEnv(name, value);
  expect(ignoredProxyWarning(store) ?? "none").toMatch(warning ?? /^none$/);
  expect(ignoredProxyWarning(store) ?? "").not.toContain("ss@");
});

test("a store that cannot be reached directly names the proxy that was ignored", () => {
  const context = { verb: "list", key: "", url: AWS, bucket: "bucket", skewMs: undefined, earlier: undefined };
  vi.stubEnv("HTTPS_PROXY", "http://ops:pa#ss@proxy:3128");
  const { hint } = s3Error({ code: "ECONNREFUSED" }, { ...context, ignoredProxy: ignoredProxyWarning(AWS) });
  expect(hint).toMatch(/^HTTPS_PROXY is ignored.*%23/);
});
