/** Answers that only newer versions and Consul Enterprise give. A real Consul is in `ops/e2e`. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { ConsulApi } from "../follow/consul-api.ts";
import { compareCatalogs } from "./catalogs.ts";

const MAIN = { Address: "192.0.2.1", Port: 80 };
const SPACE = { Namespace: "default", Partition: "default", PeerName: "" };

/** An instance with all that Consul adds by itself. */
function web(service: object = {}, node: object = {}, check: object = {}): Record<string, unknown> {
  const { Address } = MAIN;
  const TaggedAddresses = { lan_ipv4: MAIN, "consul-virtual": { Address: "240.0.0.1", Port: 80 } };
  const Proxy = { Mode: "", MeshGateway: {}, Expose: {} };
  const entry = {
    Node: { Node: "n", Address, TaggedAddresses: { wan: Address }, Meta: { "consul-version": "1.22.0" }, ...node },
    Service: { ID: "a", Service: "web", ...MAIN, ...SPACE, TaggedAddresses, Proxy, Locality: null, ...service },
    Checks: [{ CheckID: "c", Status: "passing", Type: "http", ...SPACE, ...check }],
  };
  return { "health/service/web": [entry] };
}

/** A number among the answers is a status. */
async function namesFound(changed: object, filtered = "", only: readonly string[] = []): Promise<string> {
  const answers: Record<string, unknown> = {
    "catalog/services": { web: [] },
    "internal/acl/authorize": [{ Allow: true }, { Allow: true }],
    query: [],
    ...web(),
    ...changed,
  };
  const server = createServer(({ url = "" }, response) => {
    const path = url.replace(/^\/v1\/(.*)\?dc=iad$/, "$1");
    const answer = answers[path] ?? 404;
    if (path === filtered) response.setHeader("X-Consul-Results-Filtered-By-ACLs", "true");
    response.writeHead(typeof answer === "number" ? answer : 200).end(JSON.stringify(answer));
  });
  onTestFinished(() => void server.close());
  await once(server.listen(0, "127.0.0.1"), "listening");
  const consul = new ConsulApi({ CONSUL_HTTP_ADDR: `127.0.0.1:${(server.address() as AddressInfo).port}` });
  const pair = {
    consul,
    datacenter: "iad",
    region: undefined,
    isOfConsulNodes: false,
    accept: ["passing:web", "query"],
  };
  return (await compareCatalogs(pair, only, 0)).differences.map(({ name }) => name).join();
}

test.each([
  ["", web({ Future: { On: false } })],
  ["Future:web,constructor:web,NodeFuture:n", web({ Future: { On: true } }, { Future: 1 }, { constructor: "a" })],
  ["TaggedAddresses:web:wan", web({ TaggedAddresses: { wan: { ...MAIN, Port: 81 } } })],
  ["TaggedAddresses:web:grpc", web({ TaggedAddresses: { grpc: MAIN } })],
  ["NodeTaggedAddresses:wan", web({}, { TaggedAddresses: { wan: "192.0.2.2" } })],
  ["NodeMeta:region", web({}, { Meta: { region: "east" } })],
  ["Namespace:web", web({ Namespace: "team" })],
  ["namespace:team,hidden:partitions", { namespaces: [{ Name: "default" }, { Name: "team" }], partitions: 403 }],
  ["hidden:nodes,hidden:queries", { "internal/acl/authorize": 404 }],
  ["query:8f246b77", { query: [{ ID: "8f246b77-f3e1", Name: "", Service: { Service: "web" } }] }],
])("the comparison finds %j", async (names, answers) => expect(await namesFound(answers)).toBe(names));

test.each([
  ["catalog/services", [], "hidden:services"],
  ["catalog/services", ["web"], ""],
  ["health/service/web", ["web"], "hidden:nodes"],
  ["query", [], "hidden:queries"],
])("with %s filtered by ACLs, a comparison of %j finds %j", async (path, only, names) => {
  expect(await namesFound({}, path, only)).toBe(names);
});
