/**
 * A host of a fleet: its address, the files that `patina join` has written there, and its agent. A router that shares a
 * worker's host is a second `Host`, with the same address, directories, clock and power.
 */
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { authorizedFetch } from "@patina/api/client";
import { must } from "@patina/base";
import type { Role } from "@patina/security";
import type { Computer, FleetNetwork, Ports } from "../fleet-network.ts";
import { hostNameOf } from "../loopback/names.ts";
import { Agent } from "../processes/agent.ts";
import { type CommandResult, type Environment, QUICK_START, runCommand } from "../processes/commands.ts";
import { agentCommand, type CommandLine, patinaCommand } from "../processes/programs.ts";
import { Service } from "../processes/service.ts";
import { Registrar } from "./registrar.ts";
import { type Settings, withSettings } from "./settings.ts";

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
  readonly isTlsFaked: boolean;
  /** The directory of the release that its agent runs. Default: `installed`. */
  readonly release: string | undefined;
  /** The directory of today's release. */
  readonly installed: string;
  /** For a router: the worker whose host it shares. */
  readonly on: Host | undefined;
}

/** What the agents on one computer have in common. */
interface Shared {
  readonly agents: Host[];
  readonly programs: Service[];
  /** The agents and the registrar that are waiting for the host to start. */
  readonly awaitingBoot: Set<Host | Registrar>;
  registrar?: Registrar;
  clockAheadMs: number;
}

export class Host extends Agent {
  readonly cluster: string;
  readonly role: Role;
  readonly ip: string;
  readonly listensAt: string;
  readonly ports: Ports;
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
  readonly #shared: Shared;
  #release: string;

  constructor({ cluster, name, dir, network, isNamed, restarts, isTlsFaked, release, installed, on }: HostPlace) {
    const ports = on === undefined ? network.ports : network.sharingPorts;
    const computer = on === undefined ? network.addComputer(name, dir) : on.#computer;
    const { ip } = computer;
    const address = on?.address ?? (isNamed ? hostNameOf(name, ip) : ip);
    const role = cluster === GLOBAL ? "global" : "regional";
    const config = join(dir, "etc", `${cluster}.toml`);
    const command = agentCommand(role, config, release ?? installed);
    const api = `https://${address}:${ports.api}`;
    super({
      name,
      command,
      api,
      clientUrl: isTlsFaked ? withoutTls(api) : api,
      log: join(dir, on === undefined ? "agent.log" : "router.log"),
      restarts,
      env: computer.env,
      within: computer.within,
    });
    this.#installed = installed;
    this.#computer = computer;
    this.#release = release ?? installed;
    this.#shared =
      on === undefined ? { agents: [], programs: [], awaitingBoot: new Set(), clockAheadMs: 0 } : on.#shared;
    this.#shared.agents.push(this);
    this.ports = ports;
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

  /** The directory of the release that its agent runs. */
  get release(): string {
    return this.#release;
  }

  /** All agents on this host, including this one. A worker comes before its router. */
  get agents(): readonly Host[] {
    return this.#shared.agents;
  }

  get registrar(): Registrar {
    return must(this.#shared.registrar, `a registrar on ${this.name}, which needs --register in \`initFlags\``);
  }

  /** Adds the registrar that `patina join` has configured. It first starts when an agent of this host does. */
  enableRegistrar(): void {
    if (this.#shared.registrar !== undefined) return;
    this.#shared.registrar = new Registrar(this);
    this.#shared.awaitingBoot.add(this.registrar);
  }

  /** Calls the API as the operator, for tests that look at statuses and headers. */
  async fetch(path: string, init: RequestInit = {}): Promise<Response> {
    return authorizedFetch(this.client.url + path, init);
  }

  /** Runs `patina join` on this host, and leaves the start to the caller. */
  async join(...args: readonly string[]): Promise<CommandResult> {
    return this.joinAs(this.#installed, args);
  }

  /** Like `join`, with the command of the release in this directory. */
  async joinAs(release: string, args: readonly string[]): Promise<CommandResult> {
    return this.run(patinaCommand(release, ...this.joinArguments(args)));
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
    this.#shared.programs.push(service);
    service.launch();
    return service;
  }

  /** Kills the agents and all other programs. */
  async killPrograms(): Promise<void> {
    await Promise.all([this.#killUnits(), ...this.#shared.programs.map(async (program) => program.kill())]);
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

  /** After the host has lost its power or its disk, this also starts its other agent and its registrar. */
  override launch(): void {
    this.powerOn();
    super.launch();
    const others = this.#othersAwaitingBoot();
    this.#shared.awaitingBoot.clear();
    for (const unit of others) unit.launch();
  }

  /** Waits until everything that `launch` starts is ready. */
  override async start(): Promise<void> {
    const others = this.#othersAwaitingBoot();
    await super.start();
    await Promise.all(others.map(async (unit) => unit.ready()));
  }

  /** Sets the wall clock ahead of the fleet's, or behind with a negative duration. That outlasts restarts and a loss of power. */
  async setClock(ahead: Duration): Promise<void> {
    await this.#computer.setClock(msOf(ahead));
    this.#shared.clockAheadMs = msOf(ahead);
  }

  async correctClock(): Promise<void> {
    await this.setClock({});
  }

  get clockAheadMs(): number {
    return this.#shared.clockAheadMs;
  }

  /** Leaves about this much space on its disk, and by default no byte. Needs the real network. */
  fillDisk(freeMegabytes = 0): void {
    this.#computer.fillDisk(freeMegabytes);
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
    await this.#restartAs(this.#installed, settings);
  }

  /** Restarts the agent as an earlier release, whose directory this is. */
  async downgrade(release: string): Promise<void> {
    await this.#restartAs(release);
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

  /** Kills the agents and the registrar, and deletes all their data. Configuration and keys stay. */
  async loseDisk(): Promise<void> {
    await this.#killUnits();
    this.emptyDisk();
  }

  /** No agent of this host may be running. */
  emptyDisk(): void {
    // The disk itself may be a mount point.
    for (const name of readdirSync(this.disk)) rmSync(join(this.disk, name), { recursive: true });
    for (const { cluster } of this.agents) mkdirSync(join(this.disk, cluster), { recursive: true });
  }

  /** Kills the programs that systemd would start at the next boot. */
  async #killUnits(): Promise<void> {
    const { agents, registrar, awaitingBoot } = this.#shared;
    const units = registrar === undefined ? agents : [...agents, registrar];
    for (const unit of units) awaitingBoot.add(unit);
    await Promise.all(units.map(async (unit) => unit.kill()));
  }

  #othersAwaitingBoot(): (Host | Registrar)[] {
    return [...this.#shared.awaitingBoot].filter((unit) => unit !== this);
  }

  /** A running registrar changes its release together with its worker. */
  async #restartAs(release: string, settings?: Settings): Promise<void> {
    this.#release = release;
    this.command = agentCommand(this.role, this.config, release);
    const hasRegistrar = this.role === "regional" && this.#shared.registrar?.isWanted === true;
    await this.restart(settings);
    if (!hasRegistrar) return;
    await this.registrar.stop();
    this.registrar.launch();
    await this.registrar.ready();
  }

  /** Only Node programs get the host's clock: libfaketime does not work with every allocator. */
  #envOf([program]: CommandLine): Environment {
    return program === process.execPath ? this.env : {};
  }
}
