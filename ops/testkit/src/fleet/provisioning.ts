/** Sets hosts up with the commands of `infra/README.md`: `patina fleet init`, `patina fleet add` and `patina join`. */
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Ports } from "../loopback/loopback.js";
import { outputOf, runPatina } from "../processes/commands.js";
import { DNS_DOMAIN, type Host } from "./host.js";
import { type Settings, withSettings } from "./settings.js";

const LOCATIONS: Readonly<Record<string, string>> = { iad: "38.9,-77.5", fra: "50,8.6", syd: "-33.9,151.2" };

export class Provisioning {
  /** The operator's directory of the fleet. */
  readonly dir: string;
  readonly #ports: Ports;
  #lastCommand: Promise<unknown> = Promise.resolve();

  constructor(dir: string, ports: Ports) {
    this.dir = dir;
    this.#ports = ports;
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
    const content = JSON.parse(readFileSync(file, "utf8")) as { config: string };
    const config = withSettings(this.#onLoopback(content.config, host), { ...this.#interfacesOf(host), ...settings });
    writeFileSync(file, JSON.stringify({ ...content, config }));
    await outputOf(runPatina(["join", file, "--etc", host.etc, "--data", host.disk, "--no-start"], host.env));
    rmSync(file);
  }

  async remove({ cluster, name }: Host): Promise<void> {
    await this.#fleet("remove", cluster, name);
  }

  /** The hosts share one computer with each other and with other programs, so none may take all addresses, or the usual ports. */
  #onLoopback(config: string, { ip }: Host): string {
    const { gossip, api } = this.#ports;
    return config
      .replaceAll('"0.0.0.0:', `"${ip}:`)
      .replaceAll(':7946"', `:${gossip}"`)
      .replaceAll(':8080"', `:${api}"`);
  }

  /** The interfaces that an operator turns on by hand. */
  #interfacesOf({ ip, dns }: Host): Settings {
    const discovery = { "prometheus.discovery": true, "consul.address": `${ip}:${this.#ports.consul}` };
    return { ...discovery, "dns.address": dns, "dns.domain": DNS_DOMAIN };
  }

  /**
   * These commands rewrite one file, so they run in turn. They keep the real time, by which TLS judges the certificates that they
   * issue.
   */
  async #fleet(...args: readonly string[]): Promise<void> {
    const running = this.#lastCommand.then(async () => outputOf(runPatina(["fleet", ...args, "--dir", this.dir])));
    this.#lastCommand = running.catch(() => undefined); // Its own caller gets the error.
    await running;
  }
}
