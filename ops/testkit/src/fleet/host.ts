/** A host of a fleet: its address, the files that `patina join` has written there, and its agent. */
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { authorizedFetch } from "@patina/api/client";
import type { Role } from "@patina/security";
import type { Computer, FleetNetwork } from "../fleet-network.js";
import { hostNameOf } from "../loopback/names.js";
import { Agent } from "../processes/agent.js";
import { type CommandResult, type Environment, QUICK_START, runCommand } from "../processes/commands.js";
import { agentCommand, type CommandLine, patinaIn } from "../processes/programs.js";
import { Service } from "../processes/service.js";
import { type Settings, withSettings } from "./settings.js";

export const GLOBAL = "global";
export const DNS_DOMAIN = "patina.internal";

/** Agents serve HTTP on the port of HTTPS. */
export function withoutTls(url: string): string {
  return url.replace(/^https:/, "http:");
}

export interface Duration {
  readonly hours?: number;
  readonly seconds?: number;
}

export function msOf({ hours = 0, seconds = 0 }: Duration): number {
  return (hours * 3600 + seconds) * 1000;
}

export interface HostPlace {
  readonly cluster: string;
  readonly name: string;
  readonly dir: string;
  readonly network: FleetNetwork;
  /** Whether the fleet knows it by a host name, or by its address. */
  readonly isNamed: boolean;
  readonly restarts: boolean;
  /** The directory of the release that its agent runs. Default: `installed`. */
  readonly release: string | undefined;
  /** The directory of today's release. */
  readonly installed: string;
}

export class Host extends Agent {
  readonly cluster: string;
  readonly role: Role;
  readonly ip: string;
  readonly listensAt: string;
  /** The command prefix that runs a program on it. Empty on loopback. */
  readonly within: readonly string[];
  /** Has all its files. On the real network, `hosts` and `resolv.conf` there are those of its /etc. */
  readonly dir: string;
  /** The host name or the address under which the fleet knows it. */
  readonly address: string;
  /** The URL of its API without TLS and host name. */
  readonly plainApi: string;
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
  readonly #computer: Computer;
  readonly #programs: Service[] = [];
  #clockAheadMs = 0;

  constructor({ cluster, name, dir, network, isNamed, restarts, release, installed }: HostPlace) {
    const { ports } = network;
    const computer = network.addComputer(name, dir);
    const { ip } = computer;
    const address = isNamed ? hostNameOf(name, ip) : ip;
    const role = cluster === GLOBAL ? "global" : "regional";
    const config = join(dir, "etc", `${cluster}.toml`);
    const command = agentCommand(role, config, release ?? installed);
    super({
      name,
      command,
      api: `https://${address}:${ports.api}`,
      log: join(dir, "agent.log"),
      restarts,
      env: computer.env,
      within: computer.within,
    });
    this.#installed = installed;
    this.#computer = computer;
    this.dir = dir;
    this.within = computer.within;
    this.listensAt = computer.listensAt;
    this.cluster = cluster;
    this.role = role;
    this.ip = ip;
    this.address = address;
    this.plainApi = `http://${ip}:${ports.api}`;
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
    return this.joinAs(this.#installed, args);
  }

  /** Like `join`, with the command of the release in this directory. */
  async joinAs(release: string, args: readonly string[]): Promise<CommandResult> {
    return this.run([process.execPath, patinaIn(release), ...this.joinArguments(args)]);
  }

  /** The arguments of a `patina` command that joins with this host's directories, and starts nothing. */
  joinArguments(args: readonly string[]): string[] {
    return ["join", ...args, "--etc", this.etc, "--data", this.disk, "--no-start"];
  }

  /** Runs a command on this host, and waits for its end. */
  async run(command: CommandLine, env: Environment = {}): Promise<CommandResult> {
    const [program = "", ...args] = [...this.within, ...command];
    return runCommand(program, args, { ...QUICK_START, ...this.#envOf(command), ...env });
  }

  /** Starts another program on this host. It ends when the host loses power or the fleet stops. */
  startService(name: string, command: CommandLine, env: Environment = {}): Service {
    const log = join(this.dir, `${name}.log`);
    const service = new Service({ name, command, within: this.within, log, env: { ...this.#envOf(command), ...env } });
    this.#programs.push(service);
    service.launch();
    return service;
  }

  /** Ends the agent and all other programs. */
  async killPrograms(): Promise<void> {
    await Promise.all([this, ...this.#programs].map(async (program) => program.kill()));
  }

  /** The link goes first, so that nobody hears of the programs' end. Tests call `fleet.powerOff`, which also ends the machines. */
  async cutPower(): Promise<void> {
    this.#computer.powerOff();
    await this.killPrograms();
  }

  /** Brings the host back on the network, and starts no program. */
  powerOn(): void {
    this.#computer.powerOn();
  }

  override launch(): void {
    this.powerOn();
    super.launch();
  }

  /** Sets the wall clock ahead of the fleet's, or behind with a negative duration. That outlasts restarts and a loss of power. */
  async setClock(ahead: Duration): Promise<void> {
    await this.#computer.setClock(msOf(ahead));
    this.#clockAheadMs = msOf(ahead);
  }

  async correctClock(): Promise<void> {
    await this.setClock({});
  }

  get clockAheadMs(): number {
    return this.#clockAheadMs;
  }

  /** Leaves no free byte on its disk. Needs the real network. */
  fillDisk(): void {
    this.#computer.fillDisk();
  }

  /** Makes its disk read-only. Needs the real network, and a stopped agent. */
  protectDisk(): void {
    this.#computer.protectDisk();
  }

  /** Ends both faults. */
  freeDisk(): void {
    this.#computer.freeDisk();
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

  /** Copies the configuration, the keys and the data of another host, whose agent stands still meanwhile. */
  takeSnapshotOf(original: Host): void {
    original.freeze();
    for (const dir of ["etc", "nodeDir"] as const) cpSync(original[dir], this[dir], { recursive: true });
    original.thaw();
    let config = readFileSync(this.config, "utf8").replaceAll(original.dir, this.dir);
    for (const it of ["address", "ip"] as const) config = config.replaceAll(`${original[it]}:`, `${this[it]}:`);
    writeFileSync(this.config, config);
  }

  /** Kills the agent, and deletes all its data. Configuration and keys stay. */
  async loseDisk(): Promise<void> {
    await this.kill();
    this.emptyDisk();
  }

  /** The agent must not be running. */
  emptyDisk(): void {
    // The disk itself may be a mount point.
    for (const name of readdirSync(this.disk)) rmSync(join(this.disk, name), { recursive: true });
    mkdirSync(join(this.disk, this.cluster), { recursive: true });
  }

  /** Only Node programs get the host's clock: libfaketime does not work with every allocator. */
  #envOf([program]: CommandLine): Environment {
    return program === process.execPath ? this.env : {};
  }
}
