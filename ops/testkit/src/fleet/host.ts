/** A host of a fleet: its address, the files that `patina join` has written there, and its agent. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { authorizedFetch } from "@patina/api/client";
import type { Role } from "@patina/security";
import type { Loopback } from "../loopback/loopback.js";
import { hostNameOf } from "../loopback/names.js";
import { Agent } from "../processes/agent.js";
import { type CommandResult, runPatina } from "../processes/commands.js";
import { agentCommand } from "../processes/programs.js";
import { type Settings, withSettings } from "./settings.js";

export const GLOBAL = "global";
export const DNS_DOMAIN = "patina.internal";

/** Agents serve HTTP on the port of HTTPS. */
export function withoutTls(url: string): string {
  return url.replace(/^https:/, "http:");
}

export interface HostPlace {
  readonly cluster: string;
  readonly name: string;
  readonly dir: string;
  readonly loopback: Loopback;
  /** Whether the fleet knows it by a host name, or by its address. */
  readonly isNamed: boolean;
  /** The directory of the release that its agent runs. Default: `installed`. */
  readonly release: string | undefined;
  /** The directory of today's release. */
  readonly installed: string;
}

export class Host extends Agent {
  readonly cluster: string;
  readonly role: Role;
  readonly ip: string;
  /** The host name or the address under which the fleet knows it. */
  readonly address: string;
  /** `HOST:PORT` of its gossip. */
  readonly gossip: string;
  /** `IP:PORT` of its DNS. */
  readonly dns: string;
  /** The URL of its listener for Consul's clients. */
  readonly consul: string;
  /** `IP:PORT` for the listeners that a test may turn on. */
  readonly corrosion: string;
  readonly postgres: string;
  readonly xds: string;
  /** The directories that stand for /etc/patina and /var/lib/patina. */
  readonly etc: string;
  readonly disk: string;
  readonly config: string;
  readonly tlsDir: string;
  readonly nodeDir: string;
  /** The socket for programs on a worker. */
  readonly socket: string;
  readonly #installed: string;

  constructor({ cluster, name, dir, loopback, isNamed, release, installed }: HostPlace) {
    const { ports } = loopback;
    const ip = loopback.newIp();
    const address = isNamed ? hostNameOf(name, ip) : ip;
    const role = cluster === GLOBAL ? "global" : "regional";
    const config = join(dir, "etc", `${cluster}.toml`);
    const command = agentCommand(role, config, release ?? installed);
    super({
      name,
      command,
      api: `https://${address}:${ports.api}`,
      log: join(dir, "agent.log"),
      env: loopback.env(ip),
    });
    this.#installed = installed;
    this.cluster = cluster;
    this.role = role;
    this.ip = ip;
    this.address = address;
    this.gossip = `${address}:${ports.gossip}`;
    this.dns = `${ip}:${ports.dns}`;
    this.consul = `https://${address}:${ports.consul}`;
    this.corrosion = `${ip}:${ports.corrosion}`;
    this.postgres = `${ip}:${ports.postgres}`;
    this.xds = `${ip}:${ports.xds}`;
    this.etc = join(dir, "etc");
    this.disk = join(dir, "disk");
    this.config = config;
    this.tlsDir = join(this.etc, "tls", cluster);
    this.nodeDir = join(this.disk, cluster, "node");
    this.socket = join(this.disk, cluster, "api.sock");
    mkdirSync(join(this.disk, cluster), { recursive: true }); // `StateDirectory` of the units.
  }

  /** Calls the API as the operator, for tests that look at statuses and headers. */
  async fetch(path: string, init: RequestInit = {}): Promise<Response> {
    return authorizedFetch(this.api + path, init);
  }

  /** Runs `patina join` on this host, and leaves the start to the caller. */
  async join(...args: readonly string[]): Promise<CommandResult> {
    return runPatina(
      ["join", ...args, "--etc", this.etc, "--data", this.disk, "--no-start"],
      this.env,
      this.#installed,
    );
  }

  /** Restarts the agent of an earlier release as today's. */
  async upgrade(settings?: Settings): Promise<void> {
    this.command = agentCommand(this.role, this.config, this.#installed);
    await this.restart(settings);
  }

  /** Restarts the agent as an earlier release, whose directory this is. */
  async downgrade(release: string): Promise<void> {
    this.command = agentCommand(this.role, this.config, release);
    await this.restart();
  }

  /** Edits the configuration, which the agent reads at its next start. */
  configure(settings: Settings): void {
    writeFileSync(this.config, withSettings(readFileSync(this.config, "utf8"), settings));
  }

  /** Restarts the agent, with these changes of its configuration. */
  override async restart(settings?: Settings): Promise<void> {
    if (settings !== undefined) this.configure(settings);
    await super.restart();
  }

  /** Kills the agent, and deletes all its data. Configuration and keys stay. */
  async loseDisk(): Promise<void> {
    await this.kill();
    rmSync(this.disk, { recursive: true });
    mkdirSync(join(this.disk, this.cluster), { recursive: true });
  }
}
