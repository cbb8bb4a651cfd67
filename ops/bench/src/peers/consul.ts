/** Consul for comparison: one server with its default settings, which talks to nothing beyond loopback. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { freePorts } from "@patina/security/testing";
import type { Machine } from "@patina/testkit";
import { retry, type Servers } from "./servers.js";

export const CONSUL = "consul";
export const CONSUL_DOMAIN = "service.consul";
const IP = "127.0.0.1";
/** Consul's limit. */
const OPERATIONS_PER_TRANSACTION = 64;

export interface Consul {
  readonly pid: number;
  readonly url: string;
  /** `IP:PORT`. */
  readonly dns: string;
}

/** Resolves once each machine is an instance of its app's service, on a node with the name of its worker. */
export async function startConsul(servers: Servers, dir: string, machines: readonly Machine[]): Promise<Consul> {
  const port = await freePorts(4);
  const config = {
    server: true,
    bootstrap_expect: 1,
    node_name: "consul",
    data_dir: join(dir, "consul"),
    bind_addr: IP,
    client_addr: IP,
    disable_update_check: true,
    log_level: "err",
    ports: { http: port, dns: port + 1, server: port + 2, serf_lan: port + 3, serf_wan: -1 },
    performance: { raft_multiplier: 1 }, // Elects itself within a second or two.
  };
  const file = join(dir, "consul.json");
  writeFileSync(file, JSON.stringify(config));
  const { pid } = servers.spawn(CONSUL, ["agent", "-config-file", file], dir);
  const url = `http://${IP}:${port}`;
  for (const { name, ip } of new Set(machines.map(({ worker }) => worker))) {
    await retry(async () => put(`${url}/v1/catalog/register`, { Node: name, Address: ip }));
  }
  for (let at = 0; at < machines.length; at += OPERATIONS_PER_TRANSACTION) {
    await put(`${url}/v1/txn`, machines.slice(at, at + OPERATIONS_PER_TRANSACTION).map(registrationOf));
  }
  return { pid: must(pid, "a process of Consul"), url, dns: `${IP}:${port + 1}` };
}

function registrationOf({ id, app, worker, address }: Machine): unknown {
  const [host, port] = address.split(":");
  const service = { ID: id, Service: app, Address: host, Port: Number(port) };
  return { Service: { Verb: "set", Node: worker.name, Service: service } };
}

async function put(url: string, body: unknown): Promise<void> {
  const response = await fetch(url, { method: "PUT", body: JSON.stringify(body) });
  const said = await response.text();
  if (!response.ok) throw new Error(`Consul answered ${response.status}: ${said}`);
}
