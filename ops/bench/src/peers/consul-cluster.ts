/** Consul on the hosts of a fleet with the real network: three servers, and a client on every other host. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import type { Host, Service } from "@patina/testkit";
import { CONSUL } from "./consul.ts";

const SERVERS = 3;
/** Patina's agents use Consul's usual ports. */
const PORTS = { http: 18_500, dns: 18_600 } as const;

export interface ConsulService {
  readonly name: string;
  readonly port: number;
}

export function consulUrlOf({ ip }: Host): string {
  return `http://${ip}:${PORTS.http}`;
}

/** `IP:PORT`. */
export function consulDnsOf({ ip }: Host): string {
  return `${ip}:${PORTS.dns}`;
}

export class ConsulCluster {
  readonly #hosts: readonly Host[];
  readonly #servers: readonly Host[];
  readonly #agents: ReadonlyMap<Host, Service>;

  /** Every agent registers one instance of the service. The caller waits for `isHealthy`. */
  constructor(hosts: readonly Host[], service: ConsulService) {
    this.#hosts = hosts;
    this.#servers = hosts.slice(0, SERVERS);
    this.#agents = new Map(hosts.map((host) => [host, this.#start(host, service)]));
  }

  /** Starts the agent of a host that has its power back. */
  launch(host: Host): void {
    must(this.#agents.get(host), `Consul on ${host.name}`).launch();
  }

  /** Whether the cluster would survive the loss of a server. A server that has returned does not vote at once. */
  async isHealthy(): Promise<boolean> {
    const health = await this.#get<{ Healthy: boolean; FailureTolerance: number }>("/v1/operator/autopilot/health");
    return health.Healthy && health.FailureTolerance > 0;
  }

  /** The hosts whose loss disturbs Consul least: its clients, or without any, the servers that do not lead. */
  async expendableHosts(): Promise<Host[]> {
    if (this.#hosts.length > SERVERS) return this.#hosts.slice(SERVERS);
    const leader = await this.#get<string>("/v1/status/leader");
    if (leader === "") throw new Error("Consul has no leader");
    return this.#servers.filter(({ ip }) => !leader.startsWith(`${ip}:`));
  }

  async #get<T>(path: string): Promise<T> {
    const response = await fetch(consulUrlOf(must(this.#servers[0], "a server")) + path);
    if (!response.ok) throw new Error(`Consul answered ${response.status}: ${await response.text()}`);
    return (await response.json()) as T;
  }

  /** No setting that affects the detection of failures differs from its default. */
  #start(host: Host, service: ConsulService): Service {
    const config = {
      ...(this.#servers.includes(host) && { server: true, bootstrap_expect: SERVERS }),
      node_name: host.name,
      data_dir: join(host.disk, "consul"),
      bind_addr: host.ip,
      client_addr: host.ip,
      retry_join: this.#servers.map(({ ip }) => ip),
      retry_interval: "1s", // An agent that starts before the servers would otherwise wait for 30 s.
      disable_update_check: true,
      ports: PORTS,
      service,
    };
    const file = join(host.dir, "consul.json");
    writeFileSync(file, JSON.stringify(config));
    return host.startService(CONSUL, [CONSUL, "agent", "-config-file", file]);
  }
}
