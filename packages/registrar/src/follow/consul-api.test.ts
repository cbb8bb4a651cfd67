/** Consul's variables mean what they mean to Consul's commands. */
import { once } from "node:events";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createSecureServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "@patina/base";
import { outsideCertificate } from "@patina/security/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { z } from "zod";
import { ConsulApi, isUsableInUrlPath } from "./consul-api.ts";

function newDir(): string {
  const dir = mkdtempSync(join(tmpdir(), "consul-api-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

test("an address may lack its host or be a socket, and its scheme wins over CONSUL_HTTP_SSL", async () => {
  const socket = join(newDir(), "sock");
  const [, tcp] = await Promise.all(
    [{ path: socket }, { host: "127.0.0.1", port: 0 }].map(async (place) => {
      const server = createServer(({ headers }, response) => response.end(headers.authorization));
      onTestFinished(() => void server.close());
      await once(server.listen(place), "listening");
      return server;
    }),
  );
  const { port } = must(tcp, "a server").address() as AddressInfo;
  for (const env of [
    { CONSUL_HTTP_ADDR: `:${port}` },
    { CONSUL_HTTP_ADDR: `unix://${socket}` },
    { CONSUL_HTTP_ADDR: `http://127.0.0.1:${port}`, CONSUL_HTTP_SSL: "true" },
  ])
    expect((await new ConsulApi({ ...env, CONSUL_HTTP_AUTH: "a:b" }).ask("/")).body).toBe(`Basic ${btoa("a:b")}`);
});

test("CONSUL_CAPATH may hold directories, and must exist", async () => {
  const dir = newDir();
  mkdirSync(join(dir, "inner"));
  const ask = async (CONSUL_CAPATH: string): Promise<unknown> =>
    new ConsulApi({ CONSUL_HTTP_ADDR: `unix://${dir}/none`, CONSUL_HTTP_SSL: "1", CONSUL_CAPATH }).ask("/");
  await expect(ask(dir)).rejects.toMatchObject({ code: "consul-unreachable" });
  await expect(ask(join(dir, "none"))).rejects.toMatchObject({ code: "config-invalid" });
});

test("an intermediate CA is trusted without its root, and its sibling is not", async () => {
  const dir = newDir();
  const root = await outsideCertificate("root", "ca");
  const issuing = await outsideCertificate("issuing", "ca", root);
  const sibling = await outsideCertificate("sibling", "ca", root);
  const localhost = await outsideCertificate("localhost", "server", issuing);
  for (const [name, pair] of Object.entries({ issuing, sibling, localhost })) {
    writeFileSync(join(dir, name), pair.certificate);
    writeFileSync(join(dir, `${name}.key`), pair.key);
  }
  const [cert, key] = [join(dir, "localhost"), join(dir, "localhost.key")];
  const server = createSecureServer({ cert: readFileSync(cert), key: readFileSync(key) }, (_, it) => it.end("ok"));
  onTestFinished(() => void server.close());
  await once(server.listen(join(dir, "sock")), "listening");
  const ask = async (env: object): Promise<string> =>
    (await new ConsulApi({ CONSUL_HTTP_ADDR: `unix://${dir}/sock`, CONSUL_HTTP_SSL: "1", ...env }).ask("/")).body;
  expect(await ask({ CONSUL_CACERT: join(dir, "issuing") })).toBe("ok");
  await expect(ask({ CONSUL_CACERT: join(dir, "sibling") })).rejects.toThrow("certificate");
  await expect(ask({})).rejects.toThrow("certificate");
  vi.stubEnv("SSL_CERT_FILE", join(dir, "issuing"));
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(await ask({ CONSUL_CLIENT_CERT: cert, CONSUL_CLIENT_KEY: key })).toBe("ok");
});

test.each([
  ["{},", "lists and objects"],
  ["[", "levels deep"],
  ["0,", "values"],
])("an answer with millions of %s is refused before it is parsed", (piece, limit) => {
  const reply = { status: 200, body: `[${piece.repeat(3e6)}`, isFiltered: false, remoteIp: undefined };
  expect(() => new ConsulApi({}).parseReplyOrThrow(reply, z.unknown())).toThrow(limit);
});

test("no path names an id that Consul would tidy or refuse", () => {
  expect(
    ["a/b", "a/", "a..b", ".a", "http://a", "/a", ".", "a/..", "a/./b", "a\nb", "ä b"].filter(isUsableInUrlPath).join(),
  ).toBe("a/b,a/,a..b,.a,ä b");
});
