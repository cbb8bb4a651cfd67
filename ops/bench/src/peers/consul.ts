/** Consul for comparison: one server with its default settings, which talks to nothing beyond loopback. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { freePorts } from "@patina/security/testing";
import { type Machine, succeeds, until } from "@patina/testkit";
import { retry, type Servers } from "./servers.ts";

export const CONSUL = "consul";
export const CONSUL_DOMAIN = "service.consul";
const IP = "127.0.0.1";
/** Consul's limit. */
const OPERATIONS_PER_TRANSACTION = 64;
const JOINED_WITHIN_MS = 60_000;

export interface Consul {
  readonly pid: number;
  readonly url: string;
  /** `IP:PORT`. */
  readonly dns: string;
  /** `IP:PORT` at which other agents join. */
  readonly gossip: string;
}

type Instance = Pick<Machine, "id" | "app" | "address"> & { readonly worker: Pick<Machine["worker"], "name" | "ip"> };

/** Resolves once each machine is an instance of its app's service, on a node with the name of its worker. */
export async function startConsul(servers: Servers, dir: string, machines: readonly Instance[]): Promise<Consul> {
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
  return { pid: must(pid, "a process of Consul"), url, dns: `${IP}:${port + 1}`, gossip: `${IP}:${port + 3}` };
}

/** The agent that a worker would run, which asks the server. `wrap` may put another program in front of its command. */
export async function startConsulClient(
  servers: Servers,
  dir: string,
  server: Consul,
  wrap: (command: readonly string[]) => readonly string[],
): Promise<Consul> {
  const port = await freePorts(3);
  const config = {
    node_name: `client-${port}`,
    data_dir: join(dir, `client-${port}`),
    bind_addr: IP,
    client_addr: IP,
    retry_join: [server.gossip],
    disable_update_check: true,
    log_level: "err",
    ports: { http: port, dns: port + 1, serf_lan: port + 2 },
    limits: { http_max_conns_per_client: 10_000 },
  };
  const file = join(dir, `client-${port}.json`);
  writeFileSync(file, JSON.stringify(config));
  const [program = "", ...args] = wrap([CONSUL, "agent", "-config-file", file]);
  const pid = must(servers.spawn(program, args, dir).pid, "a process of Consul");
  const url = `http://${IP}:${port}`;
  await until("Consul's client has joined", async () => succeeds(put(`${url}/v1/kv/joined`, true)), JOINED_WITHIN_MS);
  return { pid, url, dns: `${IP}:${port + 1}`, gossip: `${IP}:${port + 2}` };
}

function registrationOf({ id, app, worker, address }: Instance): unknown {
  const [host, port] = address.split(":");
  const service = { ID: id, Service: app, Address: host, Port: Number(port) };
  return { Service: { Verb: "set", Node: worker.name, Service: service } };
}

async function put(url: string, body: unknown): Promise<void> {
  const response = await fetch(url, { method: "PUT", body: JSON.stringify(body) });
  const said = await response.text();
  if (!response.ok) throw new Error(`Consul answered ${response.status}: ${said}`);
}
