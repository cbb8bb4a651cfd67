/** Sets hosts up with the commands of `ops/guide/operate/install.md`: `patina fleet init`, `patina fleet add` and `patina join`. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import type { Ports } from "../fleet-network.js";
import { DNS_DOMAIN, type Host } from "./host.js";
import { type Settings, withSettings } from "./settings.js";
import type { SetupCommands } from "./setup-commands.js";

const LOCATIONS: Readonly<Record<string, string>> = { iad: "38.9,-77.5", fra: "50,8.6", syd: "-33.9,151.2" };
/** For each region with a location, the regions by their distance from it. */
export const NEAREST_FIRST: Readonly<Record<string, readonly string[]>> = {
  iad: ["iad", "fra", "syd"],
  fra: ["fra", "iad", "syd"],
  syd: ["syd", "iad", "fra"],
};

export class Provisioning {
  /** The operator's directory of the fleet. */
  readonly dir: string;
  readonly #ports: Ports;
  readonly #commands: SetupCommands;
  /** The hosts that have a machine's file, with their settings. */
  readonly #listed = new Map<Host, Settings>();
  #lastCommand: Promise<unknown> = Promise.resolve();

  constructor(dir: string, ports: Ports, commands: SetupCommands) {
    this.dir = dir;
    this.#ports = ports;
    this.#commands = commands;
  }

  async init(regions: readonly string[], checkpoints: string): Promise<void> {
    const locations = regions.flatMap((region) =>
      region in LOCATIONS ? ["--location", `${region}=${LOCATIONS[region]}`] : [],
    );
    await this.#fleet("init", ...regions, "--checkpoints", checkpoints, ...locations);
  }

  /** Leaves the start to the caller, as `patina join` leaves it to systemd. */
  async join(host: Host, settings: Settings): Promise<void> {
    const file = join(this.dir, `${host.name}.machine`);
    await this.#fleet("add", host.cluster, host.name, "--address", host.address, "--out", file);
    this.#listed.set(host, settings);
    await this.#install(host, file);
  }

  async joinAnew(host: Host): Promise<void> {
    const settings = this.#listed.get(host) ?? {};
    await this.remove(host);
    // With its former certificate, it would be the same node again.
    for (const dir of [host.etc, join(this.dir, "members", host.cluster, host.name)]) rmSync(dir, { recursive: true });
    await this.join(host, settings);
  }

  /** Returns what the command has printed, for `deliver`. */
  async addSigner(host: Host): Promise<string> {
    this.listApis(); // A signer tells hosts the URLs of signers and routers.
    const file = join(this.dir, `${host.name}.machine`);
    return this.#fleet("add", host.cluster, host.name, "--address", host.address, "--signer", "--out", file);
  }

  /** Writes the hosts' URLs into the fleet's directory, as an operator does who has changed their port. */
  listApis(): void {
    const path = join(this.dir, "fleet.json");
    const plan = JSON.parse(readFileSync(path, "utf8")) as { machines: { address: string }[] };
    const machines = plan.machines.map((machine) => ({ ...machine, api: this.#hostAt(machine.address).api }));
    writeFileSync(path, JSON.stringify({ ...plan, machines }));
  }

  /** Joins each host that a `patina fleet` command has printed with its file. */
  async deliver(printed: string): Promise<void> {
    const lines = [...printed.matchAll(/^(\S+) (.+)$/gm)];
    await Promise.all(lines.map(async ([, address = "", file = ""]) => this.#install(this.#hostAt(address), file)));
  }

  /** Gives a host that will enrol the fleet's ports, as local settings. */
  prepare(host: Host, settings: Settings): void {
    const { gossip, api } = this.#ports;
    const seeds = [...this.#listed.keys()].flatMap((each) => (each.cluster === host.cluster ? each.gossip : []));
    const places = {
      "gossip.address": `${host.ip}:${gossip}`,
      "gossip.advertise": host.gossip,
      "gossip.seeds": seeds,
      "api.address": `${host.ip}:${api}`,
      "api.advertise": host.api,
    };
    mkdirSync(host.etc, { recursive: true });
    const text = withSettings("", { ...places, ...this.#interfacesOf(host), ...settings });
    writeFileSync(join(host.etc, `${host.cluster}.local.toml`), text);
  }

  async remove(host: Host): Promise<void> {
    if (this.#listed.delete(host)) await this.#fleet("remove", host.cluster, host.name, "--keep-valid");
  }

  #hostAt(address: string): Host {
    return must(
      [...this.#listed.keys()].find((host) => host.address === address),
      `a host at ${address}`,
    );
  }

  async #install(host: Host, file: string): Promise<void> {
    const settings = this.#listed.get(host);
    const content = JSON.parse(readFileSync(file, "utf8")) as { config: string };
    const config = withSettings(this.#withAddresses(content.config, host), {
      ...this.#interfacesOf(host),
      ...settings,
    });
    writeFileSync(file, JSON.stringify({ ...content, config }));
    await this.#commands.onHost(host, host.joinArguments([file]));
    rmSync(file);
  }

  /** Hosts on loopback share one computer with each other and with other programs, so none may take all addresses, or the usual ports. */
  #withAddresses(config: string, { listensAt }: Host): string {
    const { gossip, api } = this.#ports;
    return config
      .replaceAll('"0.0.0.0:', `"${listensAt}:`)
      .replaceAll(':7946"', `:${gossip}"`)
      .replaceAll(':8080"', `:${api}"`);
  }

  /** The interfaces that an operator turns on by hand. */
  #interfacesOf({ ip, dns }: Host): Settings {
    const discovery = { "prometheus.discovery": true, "consul.address": `${ip}:${this.#ports.consul}` };
    return { ...discovery, "dns.address": dns, "dns.domain": DNS_DOMAIN };
  }

  /** These commands rewrite one file, so they run in turn. */
  async #fleet(...args: readonly string[]): Promise<string> {
    const running = this.#lastCommand.then(async () =>
      this.#commands.onWorkstation(["fleet", ...args, "--dir", this.dir]),
    );
    this.#lastCommand = running.catch(() => undefined); // Its own caller gets the error.
    return running;
  }
}
