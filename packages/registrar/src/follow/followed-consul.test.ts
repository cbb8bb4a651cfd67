/** A Consul that fails. A real one is in `ops/e2e`. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { ConsulApi } from "./consul-api.js";
import { FollowedConsul } from "./followed-consul.js";

test("a listing takes the watch's failure, and does not wait for Consul a second time", async () => {
  let asked = 0;
  const server = createServer((_, response) => response.writeHead(500).end(`request ${++asked}`));
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const api = new ConsulApi({ CONSUL_HTTP_ADDR: `127.0.0.1:${(server.address() as AddressInfo).port}` });
  const [source, stop] = [new FollowedConsul(api, async () => Promise.resolve(new Map())), new AbortController()];
  await source.watch(() => stop.abort(), stop.signal);
  await expect(source.list()).rejects.toThrow("request 1");
});
