/** A fleet as its users set it up, on this computer: ops/testkit/README.md. */
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import type { PatinaClient } from "@patina/api/client";
import { assert, must } from "@patina/base";
import { type MinioServer, startMinioServer } from "@patina/checkpoint/testing";
import type { FleetNetwork } from "../fleet-network.ts";
import { ConditionsFile } from "../loopback/conditions-file.ts";
import { Loopback } from "../loopback/loopback.ts";
import { resolveHostNames } from "../loopback/names.ts";
import type { Packets } from "../network/drops.ts";
import type { NameServer } from "../network/name-server.ts";
import { RealNetwork } from "../network/real-network.ts";
import { untilEqual } from "../processes/agreement.ts";
import { type CommandResult, type Environment, QUICK_START, runCommand } from "../processes/commands.ts";
import { CHECKOUT, patinaIn } from "../processes/programs.ts";
import { untilAcquainted, untilRegionsKnown } from "./acquaintance.ts";
import { type Duration, GLOBAL, Host, msOf } from "./host.ts";
import { actAsOperator, forgetAgent } from "./identity.ts";
import { Machines } from "./machines.ts";
import type { FleetOptions, HostOptions, StoppedFleet } from "./options.ts";
import { Provisioning } from "./provisioning.ts";
import { S3Store } from "./s3-store.ts";
import { SetupCommands } from "./setup-commands.ts";
import { createToken } from "./tokens.ts";

export const DEFAULT_APP = "web";
const DEFAULT_HOSTS = { global: 2, iad: 3, fra: 2 };
const DEFAULT_MACHINES = 40;
/** As many agents as two cores start in time. */
const STARTS_AT_ONCE = 10;
/** The readers of a killed agent may still close their files. */
const REMOVE_RETRIES_MAX = 5;

/** Optimizing the WebAssembly of Node's HTTP parser takes a fifth of a command's time, and ends too late to help it. */
const SHORT_LIVED = "--liftoff-only";

export class Fleet {
  /** Has all files of the fleet, and is deleted with it. Tests may put their own here. */
  readonly dir: string;
  readonly installed: string;
  /** The directory of the release that the first agents run. */
  readonly release: string;
  readonly machines = new Machines();
  readonly #options: FleetOptions;
  readonly #network: FleetNetwork;
  readonly #conditions: ConditionsFile;
  readonly #commands: SetupCommands;
  readonly #provisioning: Provisioning;
  readonly #stopped = new AbortController();
  readonly #hosts = new Set<Host>();
  /** By cluster, how many hosts it has ever had. */
  readonly #counts = new Map<string, number>();
  #store: S3Store | undefined;
  #minio: MinioServer | undefined;
  #bucketUrl: string | undefined;

  private constructor(dir: string, network: FleetNetwork, conditions: ConditionsFile, options: FleetOptions) {
    this.dir = dir;
    this.#options = options;
    this.#network = network;
    this.#conditions = conditions;
    this.installed = options.installed ?? CHECKOUT;
    this.release = options.release ?? this.installed;
    this.#commands = new SetupCommands(conditions, options);
    this.#provisioning = new Provisioning(join(dir, "patina-fleet"), network, this.#commands);
    mkdirSync(join(dir, "checkpoints"), { recursive: true });
  }

  /** Resolves once all agents are ready and know each other. After a failure, nothing is left. */
  static async start(options: FleetOptions = {}): Promise<Fleet> {
    const dir = mkdtempSync(join(options.under ?? tmpdir(), "patina-fleet-"));
    const behindMs = msOf({ hours: 24 * (options.daysAgo ?? 0) });
    const conditions = new ConditionsFile(dir, behindMs, options.network !== "bare", options.isTlsFaked);
    const network =
      options.network === "real" ? new RealNetwork(dir, conditions.env) : await Loopback.create(conditions);
    const fleet = new Fleet(dir, network, conditions, options);
    resolveHostNames();
    try {
      await fleet.#setUp();
      return fleet;
    } catch (thrown) {
      await fleet.stop();
      throw thrown;
    }
  }

  /** Takes over the files of a stopped fleet on loopback, with all clocks at its last moment. Starts no agent. */
  static resume({ dir, stoppedAtMs, firstPort, clusters }: StoppedFleet, options: FleetOptions): Fleet {
    const conditions = new ConditionsFile(dir, Date.now() - stoppedAtMs, true, true);
    const fleet = new Fleet(dir, new Loopback(conditions, firstPort), conditions, { ...options, isTlsFaked: true });
    resolveHostNames();
    for (const host of clusters.map((cluster) => fleet.#newHost(cluster)))
      fleet.#provisioning.adopt(host, options.settings?.(host) ?? {});
    return fleet;
  }

  /** Runs `work` with a new fleet, and stops that. */
  static async with<T>(options: FleetOptions, work: (fleet: Fleet) => Promise<T>): Promise<T> {
    const fleet = await Fleet.start(options);
    try {
      return await work(fleet);
    } finally {
      await fleet.stop();
    }
  }

  /** Ends all processes. With PATINA_KEEP=1 the files stay, and their place is printed. */
  async stop(): Promise<void> {
    if (this.stopped.aborted) return;
    this.#stopped.abort();
    await Promise.all([this.#commands.close(), ...this.hosts().map(async (host) => host.killPrograms())]);
    await (this.#store?.server ?? this.#minio)?.stop();
    await this.#network.close?.();
    for (const { client } of this.#hosts) forgetAgent(client.url);
    if (process.env["PATINA_KEEP"] === "1") process.stderr.write(`kept ${this.dir}\n`);
    else rmSync(this.dir, { recursive: true, force: true, maxRetries: REMOVE_RETRIES_MAX });
  }

  /** Aborts when the fleet stops. */
  get stopped(): AbortSignal {
    return this.#stopped.signal;
  }

  /** The URL of the checkpoint store. */
  get checkpoints(): string {
    return this.#bucketUrl ?? this.#options.checkpoints ?? pathToFileURL(join(this.dir, "checkpoints")).href;
  }

  get store(): S3Store {
    return must(this.#store, 'a fleet with `checkpoints: "s3"`');
  }

  get nameServer(): NameServer {
    return this.#realNetwork.nameServer;
  }

  /** The address at which hosts reach a server of this process. */
  get operatorIp(): string {
    return this.#network.operatorIp;
  }

  /** The hosts of one cluster, or all, in the order in which they were added. */
  hosts(cluster?: string): Host[] {
    return [...this.#hosts].filter((host) => cluster === undefined || host.cluster === cluster);
  }

  /** Hosts are numbered in their cluster: `global-1`, `iad-2`. A router on a worker's host is named like `router-1`. */
  host(name: string): Host {
    return must(
      this.hosts().find((host) => host.name === name),
      `a host ${name}`,
    );
  }

  /** The other hosts of a host's cluster. */
  peersOf(host: Host): Host[] {
    return this.hosts(host.cluster).filter((other) => other !== host);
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
      ...this.#conditions.env,
      PATINA_ADDR: (this.hosts(GLOBAL)[0] ?? this.hosts()[0])?.api,
      PATINA_IDENTITY: this.identity,
      PATINA_FLEET_DIR: this.#provisioning.dir,
      XDG_CONFIG_HOME: join(this.dir, "home"),
    };
  }

  /** Runs `patina` as the operator. */
  readonly patina = async (...args: readonly string[]): Promise<CommandResult> =>
    runCommand(process.execPath, [SHORT_LIVED, patinaIn(this.installed), ...args], {
      ...QUICK_START,
      ...this.env,
    });

  /** Runs a `patina fleet` command that asks the agents, whose ports are not the usual ones here. */
  async provision(...args: readonly string[]): Promise<CommandResult> {
    this.#provisioning.listApis();
    return this.patina("fleet", ...args);
  }

  /** Creates a token, and waits until the running agents of its cluster accept it. */
  async token(cluster: string, right: "read" | "write" | "operate"): Promise<string> {
    return createToken(cluster, right, this.#running(cluster), this.patina);
  }

  /** Sets a new host up, and does not start its agent. Every second host of a cluster has a host name. */
  async install(cluster: string, options: HostOptions = {}): Promise<Host> {
    const host = this.#newHost(cluster, options);
    await this.#provisioning.join(host, { ...this.#options.settings?.(host), ...options.settings });
    return host;
  }

  /** Sets a new host up, and waits until its agent is ready. */
  async add(cluster: string, options: HostOptions = {}): Promise<Host> {
    const host = await this.install(cluster, options);
    await host.start();
    return host;
  }

  /** Gives every host a new join bundle, and restarts the agents whose configuration changes, one at a time. */
  async renew(): Promise<void> {
    await this.#provisioning.renew();
    for (const host of this.#hosts) this.#actAsOperatorAt(host);
  }

  /** Adds a region without hosts, and updates the routers so that they trust it. */
  async addRegion(region: string): Promise<void> {
    await this.#provisioning.addRegion(region);
    await this.#provisioning.renew("--global");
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

  /** A stopped host with a snapshot of this one's files, and an address of its own. The fleet does not list it: the caller ends it. */
  clone(original: Host): Host {
    const copy = this.#newHost(original.cluster);
    this.#hosts.delete(copy);
    forgetAgent(copy.client.url);
    copy.takeSnapshotOf(original);
    return copy;
  }

  /** Takes the files that a `patina fleet` command has printed to their hosts, and uses the operator's present certificates. */
  async deliver(printed: string): Promise<void> {
    await this.#provisioning.deliver(printed);
    for (const host of this.#hosts) this.#actAsOperatorAt(host);
  }

  /** The host loses power: its programs and its machines end at once. Its disk stays, and `host.start()` brings it back. */
  async powerOff(host: Host): Promise<void> {
    this.machines.die(this.machines.running().filter(({ worker }) => host.agents.includes(worker)));
    await host.cutPower();
  }

  /** The host goes for good, with its machines and its disk. Nobody deletes its rows or evicts it. */
  async remove(host: Host, how: "stop" | "kill" = "stop"): Promise<void> {
    await this.discard(host, how);
    for (const agent of host.agents) await this.#provisioning.remove(agent);
  }

  /** The same, but the fleet's directory keeps the host until the caller runs `patina workers remove --revoke`. */
  async discard(host: Host, how: "stop" | "kill" = "stop"): Promise<void> {
    for (const agent of host.agents) this.#hosts.delete(agent);
    if (how === "stop") await Promise.all(host.agents.map(async (agent) => agent.stop()));
    await this.powerOff(host);
    await host.loseDisk();
    for (const { client } of host.agents) forgetAgent(client.url);
  }

  /** Removes a host, and adds one with a new name and address to its cluster. */
  async replace(host: Host, how: "stop" | "kill" = "stop"): Promise<Host> {
    await this.remove(host, how);
    return this.add(host.cluster);
  }

  /** Gives a stopped host an empty disk and a new certificate. It keeps its name and its address, and the caller starts it. */
  async reimage(host: Host): Promise<void> {
    await host.loseDisk();
    host.powerOn();
    await this.#provisioning.joinAnew(host);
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
    await this.#network.cut(ipsOf(hosts), from && ipsOf(from));
  }

  /** Like `cutOff`, for some packets between these hosts and those `to`. Returns a function that ends this fault alone. */
  drop(hosts: readonly Host[], { to, ...packets }: Packets & { readonly to?: readonly Host[] } = {}): () => void {
    return this.#realNetwork.drop(ipsOf(hosts), to && ipsOf(to), packets);
  }

  /** How many packets the drops that name this host have removed, since any drop last began or ended. */
  dropped({ ip }: Host): number {
    return this.#realNetwork.dropped(ip);
  }

  /** Limits all that a host sends, and all that it receives; `Infinity` ends that. */
  limit({ ip }: Host, bitsPerSecond: number): void {
    this.#realNetwork.limit(ip, bitsPerSecond);
  }

  /** Gives a host an IPv6 address, which the operator reaches too, and returns it. With `only`, the host loses `host.ip`. */
  addIpv6({ ip }: Host, how: "only" | "too"): string {
    return this.#realNetwork.addIpv6(ip, how === "only");
  }

  /** Puts hosts behind a round trip from all others that the fleet has now; 0 ends that. The operator and the observer stay near. */
  async delay(hosts: readonly Host[], roundTripMs: number): Promise<void> {
    const ips = ipsOf(hosts);
    const others = ipsOf(this.hosts()).filter((ip) => !ips.includes(ip));
    await this.#network.delay(ips, others, roundTripMs);
  }

  /** Ends all cuts and drops. */
  async heal(): Promise<void> {
    await this.#network.heal();
  }

  /** Moves the clocks of all hosts, of the operator and of the fleet's own store. Those of the frozen host `paused` stand still. */
  async skip(duration: Duration, paused?: Host): Promise<void> {
    if (paused !== undefined) await this.#conditions.pause(paused.ip, msOf(duration));
    await this.#conditions.skip(msOf(duration));
    this.#store?.clock.set(this.#conditions.aheadMs);
  }

  /** Like `skip`, and the hosts' TLS sees it too. It needs the real network, and commands then need a host's `env`. */
  async skipWithTls(duration: Duration): Promise<void> {
    assert(this.#network instanceof RealNetwork, 'only a fleet with `network: "real"` has libfaketime');
    await this.#conditions.change({ isWallFaked: true });
    const seconds = (this.#conditions.aheadMs + msOf(duration)) / 1000;
    await Promise.all(this.hosts().map(async (host) => host.setClock({ seconds })));
    await this.skip(duration);
  }

  /** Makes new hosts with today's `patina fleet` from now on, in a fleet that an earlier release has made. */
  upgradeCommand(): void {
    this.#commands.upgrade();
  }

  /** The fleet's time, in Unix ms. */
  nowMs(): number {
    return Date.now() + this.#conditions.aheadMs;
  }

  /** Waits until the agents of a cluster have the same data, apart from those that the test has ended. Returns the time in ms. */
  async untilEqual(cluster: string, withinMs?: number): Promise<number> {
    return untilEqual(this.#running(cluster), withinMs);
  }

  get #realNetwork(): RealNetwork {
    assert(this.#network instanceof RealNetwork, 'this fault needs a fleet with `network: "real"`');
    return this.#network;
  }

  /** Signs by the time that the agent believes, which is a wrong clock's only if its whole cluster has that clock. */
  #actAsOperatorAt(host: Host): void {
    const isBelieved = (): boolean => this.hosts(host.cluster).every((it) => it.clockAheadMs === host.clockAheadMs);
    actAsOperator(
      host.client.url,
      host.cluster,
      this.identity,
      () => this.nowMs() + (isBelieved() ? host.clockAheadMs : 0),
    );
  }

  #newHost(cluster: string, { release, on }: HostOptions = {}): Host {
    assert(on === undefined || cluster === GLOBAL, "only a router can share a host");
    const n = (this.#counts.get(cluster) ?? 0) + 1;
    this.#counts.set(cluster, n);
    const name = `${on === undefined ? cluster : "router"}-${n}`;
    const place = { cluster, name, on, dir: on?.dir ?? join(this.dir, name), network: this.#network };
    const { network, restarts = true, isTlsFaked = false } = this.#options;
    const isNamed = n % 2 === 0 && network !== "bare";
    const host = new Host({ ...place, isNamed, restarts, isTlsFaked, release, installed: this.installed });
    this.#hosts.add(host);
    this.#actAsOperatorAt(host);
    return host;
  }

  #running(cluster: string): Host[] {
    return this.hosts(cluster).filter(({ isWanted }) => isWanted);
  }

  async #setUp(): Promise<void> {
    const { hosts = DEFAULT_HOSTS, machines = DEFAULT_MACHINES, release } = this.#options;
    const { [GLOBAL]: routers, ...regions } = { [GLOBAL]: 0, ...hosts };
    if (this.#options.network === "real") await this.nameServer.start();
    if (this.#options.checkpoints === "s3") this.#store = await S3Store.start(this.dir, this.operatorIp);
    if (this.#options.checkpoints === "minio") this.#minio = await startMinioServer(this.operatorIp);
    this.#bucketUrl = this.#store?.url ?? (await this.#minio?.newStoreUrl());
    this.#store?.clock.set(this.#conditions.aheadMs);
    await this.#provisioning.init(Object.keys(regions), this.checkpoints, this.#options);
    const counts = Object.entries({ [GLOBAL]: routers, ...regions });
    const clusters = counts.flatMap(([name, count]) => Array<string>(count).fill(name));
    const installing = clusters.map(async (cluster) => this.install(cluster, release === undefined ? {} : { release }));
    await Promise.allSettled(installing); // After a failure, no command may still write to the directory.
    await Promise.all(installing);
    await this.startAgents(GLOBAL); // A region that starts before the routers is unknown to them until its next heartbeat.
    for (const waiting = this.workers; waiting.length > 0;) {
      await Promise.all(waiting.splice(0, STARTS_AT_ONCE).map(async (host) => host.start()));
    }
    await untilAcquainted(this.hosts());
    if (this.#options.grow !== undefined) {
      await this.#options.grow(this);
      await untilAcquainted(this.hosts());
    }
    await this.machines.spread(DEFAULT_APP, machines, this.workers);
    for (const cluster of this.clusters) await this.untilEqual(cluster);
    await untilRegionsKnown(this.hosts(GLOBAL), this.workers);
  }
}

function ipsOf(hosts: readonly Host[]): string[] {
  return [...new Set(hosts.map(({ ip }) => ip))];
}
