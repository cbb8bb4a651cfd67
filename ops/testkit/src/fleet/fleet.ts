/** A fleet as its users set it up, on this computer and without root: ops/guide/contributing/test-kit.md. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { PatinaClient } from "@patina/api/client";
import { must } from "@patina/base";
import { Loopback } from "../loopback/loopback.js";
import { untilEqual, untilJoined } from "../processes/agreement.js";
import { type CommandResult, type Environment, outputOf, QUICK_START, runCommand } from "../processes/commands.js";
import { CHECKOUT, patinaIn } from "../processes/programs.js";
import { succeeds, until } from "../until.js";
import { GLOBAL, Host } from "./host.js";
import { actAsOperator, forgetAgent } from "./identity.js";
import { Machines } from "./machines.js";
import { Provisioning } from "./provisioning.js";
import type { Settings } from "./settings.js";

export const DEFAULT_APP = "web";
const DEFAULT_HOSTS = { global: 2, iad: 3, fra: 2 };
const DEFAULT_MACHINES = 40;
const HOUR_MS = 3_600_000;
/** Outlasts the weeks that tests skip. */
const TOKEN_SECONDS = 365 * 86_400;
/** The readers of a killed agent may still close their files. */
const REMOVE_RETRIES_MAX = 5;

/** Optimizing the WebAssembly of Node's HTTP parser takes a fifth of a command's time, and ends too late to help it. */
const SHORT_LIVED = "--liftoff-only";

export interface FleetOptions {
  /** The number of hosts in `global` and in each region. */
  readonly hosts?: Readonly<Record<string, number>>;
  /** The number of machines of `DEFAULT_APP`. */
  readonly machines?: number;
  /** The URL of the checkpoint store. Default: a directory. */
  readonly checkpoints?: string;
  /** The directory of the release that makes the fleet's directory and the machines' files. Default: this checkout. */
  readonly madeBy?: string;
  /** The directory of the release that the first hosts' agents run. Default: `installed`. */
  readonly release?: string;
  /** The directory of the installed package, which has today's agents and command. Default: this checkout. */
  readonly installed?: string;
  /** The fleet's clocks start so far back. TLS keeps the real time, and accepts what is issued until skips have caught up with it. */
  readonly daysAgo?: number;
  /** Changes of the configuration that `patina fleet add` writes. */
  readonly settings?: (host: Host) => Settings;
}

export interface HostOptions {
  readonly settings?: Settings;
  /** The directory of the release that its agent runs. Default: this checkout. */
  readonly release?: string;
}

export class Fleet {
  /** Has all files of the fleet, and is deleted with it. Tests may put their own here. */
  readonly dir: string;
  readonly checkpoints: string;
  readonly installed: string;
  readonly machines = new Machines();
  readonly #options: FleetOptions;
  readonly #loopback: Loopback;
  readonly #provisioning: Provisioning;
  readonly #stopped = new AbortController();
  readonly #hosts = new Set<Host>();
  /** By cluster, how many hosts it has ever had. */
  readonly #counts = new Map<string, number>();

  private constructor(dir: string, loopback: Loopback, options: FleetOptions) {
    this.dir = dir;
    this.checkpoints = options.checkpoints ?? pathToFileURL(join(dir, "checkpoints")).href;
    this.#options = options;
    this.#loopback = loopback;
    this.installed = options.installed ?? CHECKOUT;
    this.#provisioning = new Provisioning(join(dir, "patina-fleet"), loopback, options.madeBy ?? this.installed);
    mkdirSync(join(dir, "checkpoints"));
  }

  /** Resolves once all agents are ready and know each other. After a failure, nothing is left. */
  static async start(options: FleetOptions = {}): Promise<Fleet> {
    const dir = mkdtempSync(join(tmpdir(), "patina-fleet-"));
    const fleet = new Fleet(dir, await Loopback.create(dir, (options.daysAgo ?? 0) * 24 * HOUR_MS), options);
    try {
      await fleet.#setUp();
      return fleet;
    } catch (thrown) {
      await fleet.stop();
      throw thrown;
    }
  }

  /** Ends all processes. With PATINA_KEEP=1 the files stay, and their place is printed. */
  async stop(): Promise<void> {
    this.#stopped.abort();
    await Promise.all(this.hosts().map(async (host) => host.kill()));
    for (const { api } of this.#hosts) forgetAgent(api);
    if (process.env["PATINA_KEEP"] === "1") process.stderr.write(`kept ${this.dir}\n`);
    else rmSync(this.dir, { recursive: true, force: true, maxRetries: REMOVE_RETRIES_MAX });
  }

  /** Aborts when the fleet stops. */
  get stopped(): AbortSignal {
    return this.#stopped.signal;
  }

  /** The hosts of one cluster, or all, in the order in which they were added. */
  hosts(cluster?: string): Host[] {
    return [...this.#hosts].filter((host) => cluster === undefined || host.cluster === cluster);
  }

  /** Hosts are numbered in their cluster: `global-1`, `iad-2`. */
  host(name: string): Host {
    return must(
      this.hosts().find((host) => host.name === name),
      `a host ${name}`,
    );
  }

  /** Calls a host's agent as the operator. */
  client(name: string): PatinaClient {
    return this.host(name).client;
  }

  get workers(): Host[] {
    return this.hosts().filter(({ cluster }) => cluster !== GLOBAL);
  }

  get clusters(): string[] {
    return [...new Set(this.hosts().map(({ cluster }) => cluster))];
  }

  /** The directory of a cluster's certificate authority. */
  authority(cluster: string): string {
    return join(this.#provisioning.dir, "authorities", cluster);
  }

  /** The directory with the operator's certificates. */
  get identity(): string {
    return join(this.#provisioning.dir, "operator");
  }

  /** The operator's environment: certificates and the address of one agent, but no file of any host. */
  get env(): Environment {
    const inherited = Object.keys(process.env).filter((name) => /^PATINA_(FLEET|CONTEXT|TOKEN|CA$)/.test(name));
    return {
      ...Object.fromEntries(inherited.map((name) => [name, undefined])), // They would name a fleet of whoever runs the tests.
      ...this.#loopback.env(),
      PATINA_ADDR: (this.hosts(GLOBAL)[0] ?? this.hosts()[0])?.api,
      PATINA_IDENTITY: this.identity,
      PATINA_FLEET_DIR: this.#provisioning.dir,
      XDG_CONFIG_HOME: join(this.dir, "home"),
    };
  }

  /** Runs `patina` as the operator. */
  readonly patina = async (...args: readonly string[]): Promise<CommandResult> =>
    runCommand(process.execPath, [SHORT_LIVED, patinaIn(this.installed), ...args], { ...QUICK_START, ...this.env });

  /** Runs a `patina fleet` command that asks the agents, whose ports are not the usual ones here. */
  async provision(...args: readonly string[]): Promise<CommandResult> {
    this.#provisioning.listApis();
    return this.patina("fleet", ...args);
  }

  /** Creates a token, and waits until the running agents of its cluster accept it. */
  async token(cluster: string, right: "read" | "write" | "operate"): Promise<string> {
    const hosts = this.#running(cluster);
    const body = { right, expires_in_seconds: TOKEN_SECONDS };
    const { client } = must(hosts[0], `a running agent of ${cluster}`);
    const signing = [
      "token",
      "create",
      "--right",
      right,
      "--expires",
      "365d",
      ...(cluster === GLOBAL ? ["--global"] : ["--region", cluster]),
    ];
    const token =
      right === "operate"
        ? (await outputOf(this.patina(...signing))).trim()
        : (await client.request<{ token: string }>("/v1/tokens", { method: "POST", body })).token;
    for (const { name, api } of hosts) {
      const bearer = new PatinaClient(api, { sign: async () => `Bearer ${token}` });
      await until(`${name} accepts a new token`, async () => succeeds(bearer.request("/v1/members")));
    }
    return token;
  }

  /** Sets a new host up, and does not start its agent. Every second host of a cluster has a host name. */
  async install(cluster: string, options: HostOptions = {}): Promise<Host> {
    const host = this.#newHost(cluster, options.release);
    // Earlier releases refuse keys that they do not know, and their workers have no DNS.
    const unknown = { "api.signed_operators": undefined, ...(cluster === GLOBAL ? {} : { dns: undefined }) };
    const known = options.release === undefined ? {} : unknown;
    await this.#provisioning.join(host, { ...known, ...this.#options.settings?.(host), ...options.settings });
    return host;
  }

  /** Sets a new host up, and waits until its agent is ready. */
  async add(cluster: string, options: HostOptions = {}): Promise<Host> {
    const host = await this.install(cluster, options);
    await host.start();
    return host;
  }

  /** Makes a worker a signer, delivers the files that this takes, and restarts the worker. */
  async addSigner(host: Host): Promise<void> {
    await this.deliver(await this.#provisioning.addSigner(host));
    await host.restart();
  }

  /** A host without keys, which can enrol with `host.join(URL, …)`. */
  blankHost(region: string): Host {
    const host = this.#newHost(region);
    this.#provisioning.prepare(host, this.#options.settings?.(host) ?? {});
    return host;
  }

  /** Takes the files that a `patina fleet` command has printed to their hosts, and uses the operator's present certificates. */
  async deliver(printed: string): Promise<void> {
    await this.#provisioning.deliver(printed);
    for (const { api, cluster } of this.#hosts) actAsOperator(api, cluster, this.identity, () => this.nowMs());
  }

  /** The host loses power: its agent and its machines end at once. Its disk stays. */
  async powerOff(host: Host): Promise<void> {
    this.machines.die(this.machines.running().filter(({ worker }) => worker === host));
    await host.kill();
  }

  /** The host goes for good, with its machines and its disk. Nobody deletes its rows or evicts it. */
  async remove(host: Host, how: "stop" | "kill" = "stop"): Promise<void> {
    await this.discard(host, how);
    await this.#provisioning.remove(host);
  }

  /** The same, but the fleet's directory keeps the host until the caller runs `patina fleet remove`. */
  async discard(host: Host, how: "stop" | "kill" = "stop"): Promise<void> {
    this.#hosts.delete(host);
    await host[how]();
    await this.powerOff(host);
    await host.loseDisk();
    forgetAgent(host.api);
  }

  /** Removes a host, and adds one with a new name and address to its cluster. */
  async replace(host: Host, how: "stop" | "kill" = "stop"): Promise<Host> {
    await this.remove(host, how);
    return this.add(host.cluster);
  }

  /** Starts the agents of one cluster, or all, and waits until they are ready. */
  async startAgents(cluster?: string): Promise<void> {
    await Promise.all(this.hosts(cluster).map(async (host) => host.start()));
  }

  async killAgents(cluster?: string): Promise<void> {
    await Promise.all(this.hosts(cluster).map(async (host) => host.kill()));
  }

  /** Kills all agents of a cluster at once, and deletes their data. Machines run on. */
  async loseDisks(cluster: string): Promise<void> {
    await Promise.all(this.hosts(cluster).map(async (host) => host.loseDisk()));
  }

  /** Cuts hosts off from these, or from all others. They still reach each other, the store, the operator and the observer. */
  async cutOff(hosts: readonly Host[], from?: readonly Host[]): Promise<void> {
    const ips = hosts.map(({ ip }) => ip);
    await (from === undefined
      ? this.#loopback.isolate(ips)
      : this.#loopback.cut(
          ips,
          from.map(({ ip }) => ip),
        ));
  }

  /** Puts hosts behind a round trip from all others that the fleet has now; 0 ends that. The operator and the observer stay near. */
  async delay(hosts: readonly Host[], roundTripMs: number): Promise<void> {
    const ipsOf = (some: readonly Host[]): string[] => some.map(({ ip }) => ip);
    await this.#loopback.delay(ipsOf(hosts), ipsOf(this.hosts().filter((host) => !hosts.includes(host))), roundTripMs);
  }

  /** Ends all cuts. */
  async heal(): Promise<void> {
    await this.#loopback.heal();
  }

  /** Moves the clocks of all hosts, of the operator and of a store in a directory. */
  async skip({ hours = 0, seconds = 0 }: { readonly hours?: number; readonly seconds?: number }): Promise<void> {
    await this.#loopback.skip(hours * HOUR_MS + seconds * 1000);
  }

  /** Makes new hosts with today's `patina fleet` from now on, in a fleet that an earlier release has made. */
  upgradeCommand(): void {
    this.#provisioning.use(this.installed);
  }

  /** The fleet's time, in Unix ms. */
  nowMs(): number {
    return this.#loopback.nowMs();
  }

  /** Waits until the agents of a cluster have the same data, apart from those that the test has ended. */
  async untilEqual(cluster: string, withinMs?: number): Promise<void> {
    await untilEqual(this.#running(cluster), withinMs);
  }

  #newHost(cluster: string, release?: string): Host {
    const n = (this.#counts.get(cluster) ?? 0) + 1;
    this.#counts.set(cluster, n);
    const name = `${cluster}-${n}`;
    const place = { cluster, name, dir: join(this.dir, name), loopback: this.#loopback };
    const host = new Host({ ...place, isNamed: n % 2 === 0, release, installed: this.installed });
    this.#hosts.add(host);
    actAsOperator(host.api, cluster, this.identity, () => this.nowMs());
    return host;
  }

  #running(cluster: string): Host[] {
    return this.hosts(cluster).filter(({ isWanted }) => isWanted);
  }

  async #setUp(): Promise<void> {
    const { hosts = DEFAULT_HOSTS, machines = DEFAULT_MACHINES, release } = this.#options;
    const { [GLOBAL]: routers = 0, ...regions } = hosts;
    await this.#provisioning.init(Object.keys(regions), this.checkpoints);
    const clusters = Object.entries({ [GLOBAL]: routers, ...regions }).flatMap(([name, count]) =>
      Array<string>(count).fill(name),
    );
    const installing = clusters.map(async (cluster) => this.install(cluster, release === undefined ? {} : { release }));
    await Promise.allSettled(installing); // After a failure, no command may still write to the directory.
    await Promise.all(installing);
    await this.startAgents(GLOBAL); // A region that starts before the routers is unknown to them until its next heartbeat.
    await this.startAgents();
    for (const cluster of this.clusters) await untilJoined(this.hosts(cluster));
    await this.machines.spread(DEFAULT_APP, machines, this.workers);
    for (const cluster of this.clusters) await this.untilEqual(cluster);
    for (const { name, client } of this.hosts(GLOBAL)) {
      await until(`${name} knows all regions`, async () => {
        const known = await client.request<{ regions: { region: string }[] }>("/v1/regions");
        return this.workers.every(({ cluster }) => known.regions.some(({ region }) => region === cluster));
      });
    }
  }
}
