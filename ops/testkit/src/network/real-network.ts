/**
 * A fleet's network in the kernel. It exists only inside a sandbox, which has no route out.
 *
 *   this process, the store  10.78.N.253 ══╗
 *   the first host           10.78.N.1   ══╬══ hub, with the name server  10.78.N.254
 *   the second host          10.78.N.2   ══╝
 */
import { appendFileSync, writeFileSync } from "node:fs";
import { assert, must } from "@patina/base";
import { needs, skipBecause, type SkipOptions } from "@patina/base/testing";
import type { Computer, FleetNetwork, Ports } from "../fleet-network.ts";
import { hostNameOf } from "../loopback/names.ts";
import type { Environment } from "../processes/commands.ts";
import { run } from "../sandbox/command.ts";
import { isInSandbox, SANDBOX_PROGRAMS, whyNoSandbox } from "../sandbox/sandbox.ts";
import { DELAY_PROGRAMS, DelayLines } from "./delay-lines.ts";
import { droppedIn, dropRules, type Packets } from "./drops.ts";
import { Hub } from "./hub.ts";
import { NameServer } from "./name-server.ts";
import { Namespace } from "./namespace.ts";
import { LOCALHOST, RealComputer } from "./real-computer.ts";

const HOSTS_MAX = 252;
const FLEETS_MAX = 255;
/** Is mounted as the sandbox's /etc/hosts. */
const OPERATORS_HOSTS = "/dev/shm/hosts";

/** Each fleet has addresses of its own, so that no client reuses a connection to an earlier one. */
let fleets = 0;

/** Skips a test by name where the real network, or one of these further programs, is missing. */
export function needsRealNetwork(...programs: readonly string[]): SkipOptions {
  const installed = needs(...SANDBOX_PROGRAMS, ...DELAY_PROGRAMS, "faketime", ...programs);
  return installed.skip ? installed : { ...skipBecause(whyNoSandbox()), tags: installed.tags };
}

/** Undefined if it can be built here. */
export function whyNoRealNetwork(): string | undefined {
  return needsRealNetwork().meta.skipReason;
}

export class RealNetwork implements FleetNetwork {
  readonly ports: Ports = {
    gossip: 7946,
    api: 8080,
    dns: 8600,
    consul: 8500,
    corrosion: 8082,
    postgres: 5432,
    xds: 18_000,
  };
  readonly sharingPorts: Ports = {
    gossip: 7947,
    api: 8081,
    dns: 8601,
    consul: 8501,
    corrosion: 8083,
    postgres: 5433,
    xds: 18_001,
  };
  readonly operatorIp: string;
  readonly nameServer: NameServer;
  readonly #env: Environment;
  readonly #hub: Hub;
  readonly #delays: DelayLines;
  readonly #computers = new Map<string, RealComputer>();
  readonly #operator = new Namespace(`/proc/${process.pid}/ns/net`);
  readonly #operatorsDevice: string;
  #hasIpv6 = false;
  /** The rules of each fault. */
  readonly #drops = new Set<readonly string[]>();

  /** `env` is for the Node programs of all hosts. The caller starts the name server. */
  constructor(dir: string, env: Environment) {
    assert(isInSandbox(), "a real network is built in a sandbox: put .network in the file's name, or use runInSandbox");
    assert(fleets < FLEETS_MAX, `a sandbox has at most ${FLEETS_MAX} fleets in its life`);
    if (fleets++ === 0) replaceResolver();
    this.#env = env;
    this.#hub = new Hub(dir, `10.78.${fleets}`);
    this.#delays = new DelayLines(this.#hub, dir);
    this.nameServer = new NameServer(this.#hub, dir);
    this.operatorIp = `${this.#hub.subnet}.${HOSTS_MAX + 1}`;
    this.#operatorsDevice = `fleet-${fleets}`;
    this.#hub.plugIn(this.#operator, this.#operatorsDevice, this.operatorIp);
  }

  addComputer(name: string, dir: string): Computer {
    assert(this.#computers.size < HOSTS_MAX, `a fleet has at most ${HOSTS_MAX} hosts in its life`);
    const ip = `${this.#hub.subnet}.${this.#computers.size + 1}`;
    const computer = new RealComputer(this.#hub, ip, dir, this.#env);
    this.#computers.set(ip, computer);
    appendFileSync(OPERATORS_HOSTS, `${ip} ${hostNameOf(name, ip)}\n`);
    return computer;
  }

  async cut(these: readonly string[], those?: readonly string[]): Promise<void> {
    this.drop(these, those, {});
  }

  /** Returns a function that ends this fault, and leaves the others. */
  drop(these: readonly string[], those: readonly string[] | undefined, packets: Packets): () => void {
    const { subnet } = this.#hub;
    const rules = dropRules(these, those, `${subnet}.1-${subnet}.${HOSTS_MAX}`, packets);
    this.#drops.add(rules);
    this.#applyDrops();
    return () => {
      if (this.#drops.delete(rules)) this.#applyDrops();
    };
  }

  dropped(ip: string): number {
    return this.#drops.size === 0 ? 0 : droppedIn(this.#hub.run(["nft", "list", "table", "ip", "drops"]), ip);
  }

  async delay(these: readonly string[], those: readonly string[], roundTripMs: number): Promise<void> {
    await this.#delays.set(these, those, roundTripMs);
  }

  limit(ip: string, bitsPerSecond: number): void {
    must(this.#computers.get(ip), `a host at ${ip}`).limit(bitsPerSecond);
  }

  addIpv6(ip: string, isOnly: boolean): string {
    if (!this.#hasIpv6) this.#hub.addIpv6(this.#operator, this.#operatorsDevice, this.operatorIp);
    this.#hasIpv6 = true;
    return must(this.#computers.get(ip), `a host at ${ip}`).addIpv6(isOnly);
  }

  async heal(): Promise<void> {
    this.#drops.clear();
    this.#applyDrops();
  }

  async close(): Promise<void> {
    await Promise.all([this.nameServer.kill(), this.#delays.close()]);
    for (const computer of this.#computers.values()) computer.remove();
    this.#drops.clear();
    this.#hub.unplug(this.operatorIp);
    this.#hub.remove();
  }

  #applyDrops(): void {
    this.#hub.filter("drops", [...this.#drops].flat());
  }
}

/** The operator's programs find the hosts in a file and have no name server, so that its faults concern only hosts. */
function replaceResolver(): void {
  writeFileSync(OPERATORS_HOSTS, LOCALHOST);
  run("mount", ["--bind", OPERATORS_HOSTS, "/etc/hosts"]);
  run("mount", ["--bind", "/dev/null", "/etc/resolv.conf"]);
}
