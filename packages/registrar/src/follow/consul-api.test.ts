/** Consul's variables mean what they mean to Consul's commands. */
import { once } from "node:events";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "@patina/base";
import { expect, onTestFinished, test } from "vitest";
import { ConsulApi, fitsPath } from "./consul-api.js";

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

test("no path names an id that Consul would tidy", () => {
  expect(["a/b", "a/", "a..b", ".a", "http://a", "/a", ".", "a/..", "a/./b"].filter(fitsPath).join()).toBe(
    "a/b,a/,a..b,.a",
  );
});
