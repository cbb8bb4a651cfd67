/** Sets hosts up with the commands of `ops/guide/operate/install.md`: `patina fleet init`, `patina fleet add` and `patina join`. */
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import type { FleetNetwork } from "../fleet-network.ts";
import { DNS_DOMAIN, type Host } from "./host.ts";
import type { FleetOptions } from "./options.ts";
import { type Settings, withSettings } from "./settings.ts";
import type { SetupCommands } from "./setup-commands.ts";

const LOCATIONS: Readonly<Record<string, string>> = { iad: "38.9,-77.5", fra: "50,8.6", syd: "-33.9,151.2" };
/** For each region with a location, the regions by their distance from it. */
export const NEAREST_FIRST: Readonly<Record<string, readonly string[]>> = {
  iad: ["iad", "fra", "syd"],
  fra: ["fra", "iad", "syd"],
  syd: ["syd", "iad", "fra"],
};

/** The fields of a join bundle that the kit uses. */
interface Bundle {
  readonly cluster: string;
  readonly config: string;
  readonly register?: string;
  readonly variables?: Readonly<Record<string, string>>;
}

/** The fields of a host in `fleet.json` that the kit uses. */
interface ListedHost {
  readonly cluster: string;
  readonly name: string;
  readonly address: string;
}

export class Provisioning {
  /** The operator's directory of the fleet. */
  readonly dir: string;
  readonly #network: FleetNetwork;
  readonly #commands: SetupCommands;
  /** The hosts that have a machine's file, with their settings. */
  readonly #listed = new Map<Host, Settings>();
  #lastCommand: Promise<unknown> = Promise.resolve();

  constructor(dir: string, network: FleetNetwork, commands: SetupCommands) {
    this.dir = dir;
    this.#network = network;
    this.#commands = commands;
  }

  async init(regions: readonly string[], checkpoints: string, options: FleetOptions): Promise<void> {
    const { initFlags: flags = [], hasClusterStores = false } = options;
    const regionFlags = regions.flatMap((region) => ["--region", region, ...locationFlags(region)]);
    const required = [...regionFlags, "--checkpoints", checkpoints];
    if (hasClusterStores || !(await this.#commands.defaultsToClusterStores())) {
      await this.#fleet("init", ...required, ...flags);
      return;
    }
    // Once the store is shared, these flags generate one key for all clusters.
    const keyFlags: string[] = flags.filter((flag) => flag === "--encrypt" || flag === "--sign");
    await this.#fleet("init", ...required, "--no-encrypt", ...flags.filter((flag) => !keyFlags.includes(flag)));
    if (keyFlags.length > 0) await this.#fleet("init", ...keyFlags);
  }

  async addRegion(region: string): Promise<void> {
    await this.#patina("region", "add", "--region", region, ...locationFlags(region));
  }

  /** Like `patina fleet renew --ssh`, this joins one host at a time, and restarts an agent if its configuration changes. */
  async renew(...flags: readonly string[]): Promise<void> {
    const printed = await this.#fleet("renew", ...flags, "--out", join(this.dir, "machines"));
    for (const { host, file } of this.#bundlesIn(printed)) {
      const before = readFileSync(host.config, "utf8");
      await this.#install(host, file);
      if (host.isWanted && readFileSync(host.config, "utf8") !== before) await host.restart();
    }
  }

  /** Leaves the start to the caller, as `patina join` leaves it to systemd. */
  async join(host: Host, settings: Settings): Promise<void> {
    const file = join(this.dir, `${host.name}.machine`);
    await this.#fleet("add", ...hostArguments(host), "--out", file);
    this.#listed.set(host, settings);
    await this.#install(host, file);
  }

  /** For a host that has joined in an earlier run. */
  adopt(host: Host, settings: Settings): void {
    this.#listed.set(host, settings);
  }

  async joinAnew({ agents, etc }: Host): Promise<void> {
    rmSync(etc, { recursive: true });
    for (const agent of agents) {
      const settings = this.#listed.get(agent) ?? {};
      await this.remove(agent);
      // With its former certificate, it would be the same node again.
      rmSync(join(this.dir, "members", agent.cluster, agent.name), { recursive: true });
      await this.join(agent, settings);
    }
  }

  /** Returns what the command has printed, for `deliver`. */
  async addSigner(host: Host): Promise<string> {
    this.listApis(); // A signer tells hosts the URLs of signers and routers.
    const file = join(this.dir, `${host.name}.machine`);
    return this.#fleet("add", ...hostArguments(host), "--signer", "--out", file);
  }

  /** Writes the hosts' URLs into the fleet's directory, as an operator does who has changed their port. */
  listApis(): void {
    this.#editHosts((hosts) => hosts.map((it) => ({ ...it, api: this.#hostAt(it.address, it.cluster).api })));
  }

  /** Joins each host that a `patina fleet` command has printed with its file. */
  async deliver(printed: string): Promise<void> {
    await Promise.all(this.#bundlesIn(printed).map(async ({ host, file }) => this.#install(host, file)));
  }

  /** Gives a host that will enrol the fleet's ports, as local settings. */
  prepare(host: Host, settings: Settings): void {
    const { gossip, api } = host.ports;
    const seeds = [...this.#listed.keys()].flatMap((each) => (each.cluster === host.cluster ? each.gossip : []));
    const places = {
      "gossip.address": `${host.ip}:${gossip}`,
      "gossip.advertise": host.gossip,
      "gossip.seeds": seeds,
      "api.address": `${host.ip}:${api}`,
      "api.advertise": host.api,
    };
    mkdirSync(host.etc, { recursive: true });
    const text = withSettings("", { ...places, ...interfacesOf(host), ...dnsOf(host), ...settings });
    writeFileSync(join(host.etc, `${host.cluster}.local.toml`), text);
  }

  /** Takes the host off the directory's list. No command does that without also revoking and evicting the host. */
  async remove(host: Host): Promise<void> {
    if (!this.#listed.delete(host)) return;
    const isOther = ({ cluster, name }: ListedHost): boolean => cluster !== host.cluster || name !== host.name;
    await this.#inTurn(async () => this.#editHosts((hosts) => hosts.filter(isOther)));
  }

  #editHosts(edit: (hosts: readonly ListedHost[]) => readonly ListedHost[]): void {
    const path = join(this.dir, "fleet.json");
    const plan = JSON.parse(readFileSync(path, "utf8")) as { machines: ListedHost[] };
    // A test's command may be reading the file.
    writeFileSync(`${path}.edited`, JSON.stringify({ ...plan, machines: edit(plan.machines) }));
    renameSync(`${path}.edited`, path);
  }

  #bundlesIn(printed: string): { host: Host; file: string }[] {
    const lines = [...printed.matchAll(/^(\S+) (.+)$/gm)];
    return lines.map(([, address = "", file = ""]) => ({
      host: this.#hostAt(address, readBundle(file).cluster),
      file,
    }));
  }

  /** Compares only the tier, because a split gives a worker a bundle for another region. */
  #hostAt(address: string, cluster: string): Host {
    const role = cluster === "global" ? "global" : "regional";
    return must(
      [...this.#listed.keys()].find((host) => host.address === address && host.role === role),
      `a host of ${cluster} at ${address}`,
    );
  }

  async #install(host: Host, file: string): Promise<void> {
    const settings = this.#listed.get(host);
    const content = readBundle(file);
    const config = withSettings(this.#withAddresses(content.config, host), {
      ...interfacesOf(host),
      ...(/^\[dns\]$/m.test(content.config) ? {} : dnsOf(host)),
      ...settings,
    });
    const register = content.register?.replaceAll("/etc/patina", host.etc);
    writeFileSync(file, JSON.stringify({ ...content, config, register }));
    await this.#commands.onHost(host, host.joinArguments([file]));
    rmSync(file);
    if (register !== undefined) host.enableRegistrar();
    host.env = { ...host.env, ...content.variables }; // `EnvironmentFile` of the units.
  }

  /** Hosts on loopback share one computer with each other and with other programs, so none may take all addresses, or the usual ports. */
  #withAddresses(config: string, { listensAt }: Host): string {
    const { ports, sharingPorts } = this.#network;
    return config
      .replaceAll('"0.0.0.0:', `"${listensAt}:`)
      .replaceAll(':7946"', `:${ports.gossip}"`)
      .replaceAll(':8080"', `:${ports.api}"`)
      .replaceAll(':8600"', `:${ports.dns}"`)
      .replaceAll(':7947"', `:${sharingPorts.gossip}"`)
      .replaceAll(':8081"', `:${sharingPorts.api}"`);
  }

  async #fleet(...args: readonly string[]): Promise<string> {
    return this.#patina("fleet", ...args);
  }

  async #patina(...args: readonly string[]): Promise<string> {
    return this.#inTurn(async () => this.#commands.onWorkstation([...args, "--dir", this.dir]));
  }

  /** The commands rewrite one file, so they run in turn. */
  async #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const running = this.#lastCommand.then(work);
    this.#lastCommand = running.catch(() => undefined); // Its own caller gets the error.
    return running;
  }
}

function readBundle(file: string): Bundle {
  return JSON.parse(readFileSync(file, "utf8")) as Bundle;
}

function hostArguments({ name, cluster, address }: Host): string[] {
  return [name, "--region", cluster, "--address", address];
}

function locationFlags(region: string): string[] {
  return region in LOCATIONS ? ["--location", `${region}=${LOCATIONS[region]}`] : [];
}

/** The interfaces that an operator turns on by hand. */
function interfacesOf({ ip, ports }: Host): Settings {
  return { "prometheus.discovery": true, "consul.address": `${ip}:${ports.consul}` };
}

/** For an agent that gets no DNS settings from `patina fleet init --dns`. */
function dnsOf({ dns }: Host): Settings {
  return { "dns.address": dns, "dns.domain": DNS_DOMAIN };
}
