/**
 * The fleet on which the holders of secrets are tried. `patina join` installs it under systemd, with every listener turned on. Each
 * cluster has its own store in MinIO, under the policy that Patina prints. The test process is the operator's workstation.
 *
 *   iad-1     a signer
 *   iad-2     a worker that has enrolled
 *   fra-1     a worker, which also runs router-1
 *   router-2  a router
 */
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { PatinaClient } from "@patina/api";
import { must } from "@patina/base";
import { API, type Level, type Route } from "@patina/contract";
import { openAuthorityDir } from "@patina/provisioning";
import type { Authority } from "@patina/security";
import { actAsOperator, outputOf, runPatina, succeeds, type SystemdHost, SystemdHosts, until } from "@patina/testkit";
import { whereIs } from "../listeners.ts";
import { MinioBucket } from "../minio-bucket.ts";

export const REGIONS = ["iad", "fra"] as const;
export const CLUSTERS = [...REGIONS, "global"] as const;
export type Cluster = (typeof CLUSTERS)[number];

/** This app has a machine in each region. Its address in a response shows which region was exposed. */
export const APP = "marked";
export const MARKED_IP = { iad: "192.0.2.101", fra: "192.0.2.102" } as const;
/** The only app of the restricted token. */
export const OTHER_APP = "shop";
export const PATIENCE_MS = 120_000;

const STORE_PORT = 9000;
const AGENTS = [
  { name: "iad-1", cluster: "iad", on: "iad-1" },
  { name: "fra-1", cluster: "fra", on: "fra-1" },
  { name: "router-1", cluster: "global", on: "fra-1" },
  { name: "router-2", cluster: "global", on: "router-2" },
  { name: "iad-2", cluster: "iad", on: "iad-2" },
] as const;
type AgentName = (typeof AGENTS)[number]["name"];

/** A router that shares its host uses the next higher ports. */
const PORTS = {
  "api.address": 8080,
  "gossip.address": 7946,
  "consul.address": 8500,
  "corrosion.address": 8700,
  "corrosion.postgres_address": 5440,
  "postgres.address": 5432,
  "xds.address": 8800,
  "dns.address": 8600,
} as const;
export type PortKey = keyof typeof PORTS;

export class Target {
  readonly name: string;
  readonly cluster: Cluster;
  readonly host: SystemdHost;
  readonly api: string;
  /** Calls the agent as the operator. */
  readonly client: PatinaClient;
  /** The routes that the agent says it serves. */
  routes: readonly Route[] = [];

  constructor(name: string, cluster: Cluster, host: SystemdHost) {
    this.name = name;
    this.cluster = cluster;
    this.host = host;
    this.api = `https://${this.address("api.address")}`;
    this.client = new PatinaClient(this.api);
  }

  address(key: PortKey): string {
    return `${this.host.ip}:${PORTS[key] + (this.name === this.host.name ? 0 : 1)}`;
  }

  socket(name: "api" | "admin"): string {
    return `/var/lib/patina/${this.cluster}/${name}.sock`;
  }

  async untilRevoked(node: string): Promise<void> {
    const isListed = async (): Promise<boolean> =>
      JSON.stringify(await this.client.call(API.listRevocations)).includes(node);
    await until(`${this.name} knows that ${node} is revoked`, isListed, PATIENCE_MS);
  }

  /** Returns once the agent accepts the new token. */
  async newToken(
    name: string,
    right: Level,
    more: { apps?: string[]; expires_in_seconds?: number } = {},
  ): Promise<string> {
    const body = { name, right, expires_in_seconds: 7200, ...more };
    return (await this.client.request<{ token: string }>("/v1/tokens", { method: "POST", body })).token;
  }
}

export class Site {
  readonly dir = mkdtempSync(join(tmpdir(), "patina-holders-"));
  readonly fleetDir = join(this.dir, "patina-fleet");
  readonly identity = join(this.fleetDir, "operator");
  readonly hosts: SystemdHosts;
  readonly bucket: MinioBucket;
  readonly agents: readonly Target[];
  /** MinIO listens only on the loopback address, so this passes the hosts' connections on. */
  readonly #relay = createServer((socket) => {
    const { hostname, port } = new URL(this.bucket.server.endpoint);
    pipeline(socket, connect(Number(port), hostname), socket, () => socket.destroy());
  });

  private constructor(hosts: SystemdHosts, bucket: MinioBucket) {
    this.hosts = hosts;
    this.bucket = bucket;
    this.agents = AGENTS.map(({ name, cluster, on }) => new Target(name, cluster, hosts.host(on)));
  }

  static async boot(): Promise<Site> {
    const bucket = await MinioBucket.start();
    return new Site(await SystemdHosts.start([...new Set(AGENTS.map(({ on }) => on))]), bucket);
  }

  agent(name: AgentName): Target {
    return must(
      this.agents.find((it) => it.name === name),
      name,
    );
  }

  /** One agent of each cluster. These are never stopped. */
  get targets(): readonly Target[] {
    return [this.agent("iad-1"), this.agent("fra-1"), this.agent("router-1")];
  }

  async caOf(cluster: Cluster): Promise<Authority> {
    return (await openAuthorityDir(join(this.fleetDir, "authorities", cluster))).authority;
  }

  storeOf(cluster: Cluster): string {
    return `s3://backups/${cluster}?endpoint=http://${SystemdHosts.TEST_IP}:${STORE_PORT}&region=us-east-1`;
  }

  async patina(...args: readonly string[]): Promise<string> {
    const env = { PATINA_FLEET_DIR: this.fleetDir, PATINA_IDENTITY: this.identity, AWS_EC2_METADATA_DISABLED: "true" };
    return (await outputOf(runPatina(args, env))).trim();
  }

  async joinToken(): Promise<string> {
    return (JSON.parse(await this.patina("fleet", "token", "--region", "iad", "-o", "json")) as { token: string })
      .token;
  }

  async install(): Promise<void> {
    await once(this.#relay.listen(STORE_PORT, SystemdHosts.TEST_IP), "listening");
    await this.patina("fleet", "init", ...REGIONS.flatMap(whereIs), "--env", "AWS_EC2_METADATA_DISABLED");
    for (const cluster of CLUSTERS) await this.#createStore(cluster);
    // The workers are added again, so that their bundles name the routers.
    for (const name of ["iad-1", "fra-1", "router-1", "router-2", "iad-1", "fra-1"] as const) {
      const { cluster, host } = this.agent(name);
      const flags = ["--address", host.ip, "--out", join(this.dir, name), ...(name === "iad-1" ? ["--signer"] : [])];
      await this.patina("fleet", "add", name, ...whereIs(cluster), ...flags);
    }
    const inTurn = async (...names: AgentName[]): Promise<void> => {
      for (const name of names) await this.#join(this.agent(name));
    };
    await Promise.all([inTurn("iad-1", "iad-2"), inTurn("fra-1", "router-1", "router-2")]);
    for (const region of REGIONS) {
      const { client, name } = this.agent(`${region}-1`);
      const body = { id: region, app: APP, worker: name, state: "started", address: `${MARKED_IP[region]}:80` };
      await client.request("/v1/tables/machines/rows", {
        method: "PUT",
        body: [body, { ...body, id: `other-${region}`, app: OTHER_APP, address: "192.0.2.1:80" }],
      });
    }
    await this.untilResolved();
    for (const { client } of this.targets) await client.call(API.createCheckpoint);
  }

  /** Waits until every target lists both marked machines as healthy, which also puts them into its caches. */
  async untilResolved(): Promise<void> {
    for (const { name, client } of this.targets) {
      const listsBoth = async (): Promise<boolean> => {
        const { endpoints = [] } = await client.call(API.getEndpoints, { path: { app: APP } });
        return endpoints.filter(({ health }) => health === "passing").length === REGIONS.length;
      };
      await until(`${name} resolves ${APP}`, listsBoth, PATIENCE_MS);
    }
  }

  async stop(): Promise<void> {
    await this.hosts.stop();
    this.#relay.close();
    await this.bucket.server.stop();
    rmSync(this.dir, { recursive: true });
  }

  async #createStore(cluster: Cluster): Promise<void> {
    await this.bucket.addUser(cluster, cluster);
    const credentials = this.bucket.credentials(cluster);
    await this.patina("fleet", "set-store", this.storeOf(cluster), ...whereIs(cluster), "--credentials", credentials);
  }

  async #join(agent: Target): Promise<void> {
    const { name, cluster, host, api, client } = agent;
    await host.run(`mkdir -p /etc/patina && cat >/etc/patina/${cluster}.local.toml`, {
      input: listenerSettings(agent),
    });
    if (name === "iad-2") {
      const input = `${readFileSync(this.bucket.credentials(cluster), "utf8")}AWS_EC2_METADATA_DISABLED=true\n`;
      const env = { PATINA_JOIN_TOKEN: await this.joinToken() };
      await host.run(`cat >/etc/patina/iad.env && patina join ${this.agent("iad-1").api}`, { input, env });
    } else await host.run("patina join -", { input: readFileSync(join(this.dir, name), "utf8") });
    actAsOperator(api, cluster, this.identity);
    await until(`${name} is ready`, async () => succeeds(client.request("/readyz")), PATIENCE_MS);
    type Document = { paths: Record<string, Record<string, { operationId: string }>> };
    const { paths } = await client.request<Document>(API.getDocument.path);
    const served = new Set(
      Object.values(paths).flatMap((it) => Object.values(it).map(({ operationId }) => operationId)),
    );
    agent.routes = Object.values<Route>(API).filter((route) => served.has(route.name));
  }
}

function listenerSettings(agent: Target): string {
  const optional = (Object.keys(PORTS) as PortKey[]).filter((key) => !/^(api|gossip)\./.test(key));
  return [
    ...optional.map((key) => `${key} = "${agent.address(key)}"\n`),
    `corrosion.admin_socket = "${agent.socket("admin")}"\n`,
    'dns.domain = "patina.internal"\n',
  ].join("");
}
