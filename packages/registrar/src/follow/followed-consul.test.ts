/** A Consul that fails. A real one is in `ops/e2e`. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { blindSpotsOf } from "./blind-spots.ts";
import { ConsulApi } from "./consul-api.ts";
import { FollowedConsul } from "./followed-consul.ts";

const WORKER = { name: "w1", place: { resolved: ["192.0.2.1"] } };

test.each([
  [undefined, "g1", 0],
  ["192.0.2.1", "g1", 0],
  ["172.17.0.2", "W1", 0],
  ["192.0.2.2", "g1", 1],
  ["192.0.2.2", undefined, 1],
])("a Consul at the remote address %s with the node %s causes %i problems", (remoteIp, node, count) => {
  expect(blindSpotsOf({ isFiltered: false, remoteIp, node }, WORKER)).toHaveLength(count);
});

test("a listing reports that Consul has filtered its services", async () => {
  const server = createServer((_, response) =>
    response.setHeader("X-Consul-Results-Filtered-By-ACLs", "true").end("{}"),
  );
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const api = new ConsulApi({ CONSUL_HTTP_ADDR: `127.0.0.1:${(server.address() as AddressInfo).port}` });
  const { problems } = await new FollowedConsul(api, async () => Promise.resolve(new Map()), WORKER).list();
  expect(problems).toEqual([expect.stringContaining("may not read all services")]);
});

test("a listing takes the watch's failure, and does not wait for Consul a second time", async () => {
  let asked = 0;
  const server = createServer((_, response) => response.writeHead(500).end(`request ${++asked}`));
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const api = new ConsulApi({ CONSUL_HTTP_ADDR: `127.0.0.1:${(server.address() as AddressInfo).port}` });
  const [source, stop] = [
    new FollowedConsul(api, async () => Promise.resolve(new Map()), WORKER),
    new AbortController(),
  ];
  await source.watch(() => stop.abort(), stop.signal);
  await expect(source.list()).rejects.toThrow("request 1");
});
