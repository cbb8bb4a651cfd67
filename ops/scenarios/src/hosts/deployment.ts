/**
 * Two regions and a global tier on separate machines, set up from the documentation: examples of `infra/config`, certificates of
 * `patina tls`, units of `infra/systemd`, and a fleet file that was written by hand.
 *
 *   worker-1…3.iad.internal   worker-1…2.fra.internal   global-1…3.internal   and this process, the operator's machine
 */
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { pathToFileURL } from "node:url";
import { must } from "@patina/base";
import { useCaller } from "@patina/fleet";
import { type CommandResult, Network, run, runPatina, until } from "@patina/testkit";
import { type Agent, install } from "./agent.js";
import { Host } from "./host.js";
import { hostNames, REGIONS, SPARE } from "./plan.js";

const CLUSTERS = [...REGIONS, "global"];
const READY_WITHIN_MS = 60_000;

export class Deployment {
  readonly network: Network;
  readonly #clusters = new Map<string, readonly Agent[]>();
  readonly #dir: string;
  readonly #hosts: readonly Host[];

  private constructor(dir: string, names: readonly string[]) {
    this.#dir = dir;
    this.network = new Network(names.length);
    const table = [
      "127.0.0.1 localhost",
      ...names.map((name, port) => `${this.network.hostOf(port)} ${name}`),
      "",
    ].join("\n");
    mkdirSync(this.volume, { recursive: true });
    writeFileSync(join(dir, "hosts"), table);
    run("mount", ["--bind", join(dir, "hosts"), "/etc/hosts"]); // This process reaches the machines by their names, too.
    const shared = { network: this.network, volume: this.volume, names: table };
    this.#hosts = names.map((name, port) => new Host({ ...shared, port, name, dir: join(dir, name) }));
  }

  /** Prepares all machines, without starting their agents. */
  static async create(dir: string): Promise<Deployment> {
    const deployment = new Deployment(dir, [...CLUSTERS.flatMap(hostNames), SPARE]);
    for (const cluster of CLUSTERS) {
      const ca = deployment.authority(cluster);
      await expectDone("tls", "ca", ca, "--cluster", cluster);
      await expectDone(
        "tls",
        "client",
        "--ca",
        ca,
        "--name",
        "operator",
        "--right",
        "operate",
        "--out",
        deployment.#operator,
      );
    }
    for (const cluster of CLUSTERS) {
      for (const name of hostNames(cluster)) await deployment.installNew(name, cluster);
    }
    return deployment;
  }

  /** The checkpoint store that all machines share. */
  get volume(): string {
    return join(this.#dir, "volume");
  }

  /** The operator's certificates, one per cluster. */
  get #operator(): string {
    return join(this.#dir, "operator");
  }

  /** The directory of a cluster's certificate authority, on the operator's machine. */
  authority(cluster: string): string {
    return join(this.#dir, "ca", cluster);
  }

  host(name: string): Host {
    return must(
      this.#hosts.find((host) => host.name === name),
      name,
    );
  }

  /** The agents of a region, or of the global tier. */
  agents(cluster: string): readonly Agent[] {
    return must(this.#clusters.get(cluster), cluster);
  }

  agent(cluster: string, at: number): Agent {
    return must(this.agents(cluster)[at], "an agent");
  }

  /** Prepares an agent with a new certificate on a machine, and adds it to the fleet file. */
  async installNew(name: string, cluster: string): Promise<Agent> {
    const host = this.host(name);
    await this.#issue(host, cluster);
    const agent = install(host, cluster);
    this.add(cluster, agent);
    return agent;
  }

  /** Adds an agent to the fleet file. */
  add(cluster: string, agent: Agent): void {
    this.#clusters.set(cluster, [...(this.#clusters.get(cluster) ?? []), agent]);
    this.#writeFleetFile();
  }

  /** Removes an agent from the fleet file. */
  remove(cluster: string, agent: Agent): void {
    this.#clusters.set(
      cluster,
      this.agents(cluster).filter((each) => each !== agent),
    );
    this.#writeFleetFile();
  }

  /** Runs `patina` on the operator's machine. */
  readonly patina = async (...args: readonly string[]): Promise<CommandResult> =>
    runPatina(args, { PATINA_FLEET: join(this.#dir, "fleet.json"), PATINA_IDENTITY: this.#operator });

  /** Copies a file of an agent's machine to the operator's, and returns its path there. */
  fetch({ name, host }: Agent, path: string): string {
    const file = join(this.#dir, "fetched", name, basename(path));
    cpSync(host.path(path), file);
    return file;
  }

  /** Starts the agents that are not running, and waits until all are ready. */
  async start(...clusters: readonly string[]): Promise<void> {
    const agents = clusters.flatMap((cluster) => this.agents(cluster));
    for (const { service } of agents) service.launch();
    await Promise.all(agents.map(async (agent) => waitUntilReady(agent)));
  }

  /** Waits until no agent reports a fault of its setup, which would be a fault of the examples or the documentation. */
  async waitUntilFaultless(): Promise<void> {
    for (const { name, client } of [...this.#clusters.values()].flat()) {
      await until(
        `${name} has no warnings in /readyz`,
        async () => {
          const readiness = await client.request<{ warnings?: string[] }>("/readyz", { accept: [503] });
          return readiness.warnings === undefined;
        },
        READY_WITHIN_MS,
      );
    }
  }

  async #issue(host: Host, cluster: string): Promise<void> {
    const role = cluster === "global" ? ["--role", "global"] : [];
    const issued = join(this.#dir, "issued", host.name);
    // With a wildcard, a copy of this machine still answers over HTTPS, as a copied machine would.
    const hosts = ["--host", host.name, `*.${host.name.split(".").slice(1).join(".")}`];
    await expectDone("tls", "issue", "--ca", this.authority(cluster), ...role, ...hosts, "--out", issued);
    cpSync(issued, host.path(`/etc/patina/tls/${cluster}`), { recursive: true });
    if (cluster !== "global") {
      cpSync(join(this.authority("global"), "ca.crt"), host.path("/etc/patina/tls/routers/global.crt"));
      return;
    }
    for (const region of REGIONS) {
      cpSync(join(this.authority(region), "ca.crt"), host.path(`/etc/patina/tls/regions/${region}.crt`));
    }
  }

  #writeFleetFile(): void {
    const listed = (cluster: string) =>
      (this.#clusters.get(cluster) ?? []).map(({ name, client: { url: api } }) => ({ name, api }));
    const fleet = {
      checkpoints: pathToFileURL(this.volume).href, // The operator's machine has its own mount point for the volume.
      regions: Object.fromEntries(REGIONS.map((region) => [region, listed(region)])),
      global: listed("global"),
    };
    writeFileSync(join(this.#dir, "fleet.json"), JSON.stringify(fleet));
    useCaller(fleet, { PATINA_IDENTITY: this.#operator });
  }
}

export async function waitUntilReady({ name, client }: Agent): Promise<void> {
  await until(
    `${name} is ready`,
    async () => {
      const readiness = await client.request<{ ready: boolean }>("/readyz", { accept: [503] }).catch(() => undefined);
      return readiness?.ready === true;
    },
    READY_WITHIN_MS,
  );
}

async function expectDone(...args: readonly string[]): Promise<void> {
  const { status, stderr } = await runPatina(args);
  if (status !== 0) throw new Error(`patina ${args.join(" ")}: exit ${status}\n${stderr}`);
}
