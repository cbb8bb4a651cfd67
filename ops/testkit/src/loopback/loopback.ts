/** The network and the time of one fleet. Each host has an address of its own in 127.0.0.0/8, and all hosts have the same ports. */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { assert } from "@patina/base";
import { freePorts } from "@patina/security/testing";
import type { Environment } from "../processes/commands.js";
import { until } from "../until.js";
import { ADDRESS_VARIABLE, aheadMs, type Conditions, CONDITIONS_VARIABLE, READ_EVERY_MS } from "./conditions.js";
import { resolveHostNames } from "./names.js";

const PRELOAD = new URL("./preload.js", import.meta.url);
const SUBNET = "127.0.1";
const HOSTS_MAX = 254;
/** By then every program has read a change. */
const TAKES_EFFECT_MS = 2 * READ_EVERY_MS;

export type Ports = Readonly<Record<"gossip" | "api" | "dns" | "consul" | "corrosion" | "postgres" | "xds", number>>;

export class Loopback {
  readonly ports: Ports;
  readonly #file: string;
  #conditions: Conditions;
  #hosts = 0;

  private constructor(dir: string, port: number, behindMs: number) {
    this.#conditions = { cuts: {}, delays: {}, skips: behindMs === 0 ? [] : [{ atMs: 0, byMs: -behindMs }] };
    this.ports = {
      gossip: port,
      api: port + 1,
      dns: port + 2,
      consul: port + 3,
      corrosion: port + 4,
      postgres: port + 5,
      xds: port + 6,
    };
    this.#file = join(dir, "conditions.json");
    this.#write();
  }

  static async create(dir: string, behindMs = 0): Promise<Loopback> {
    resolveHostNames();
    return new Loopback(dir, await freePorts(7), behindMs);
  }

  /** Fleets may have the same addresses, since their ports differ. */
  newIp(): string {
    assert(this.#hosts < HOSTS_MAX, `a fleet has at most ${HOSTS_MAX} hosts in its life`);
    return `${SUBNET}.${++this.#hosts}`;
  }

  /** For a Node program on the host with this address, or else on the operator's, which no cut affects. */
  env(ip?: string): Environment {
    const options = `${process.env["NODE_OPTIONS"] ?? ""} --import=${PRELOAD.href}`;
    return { NODE_OPTIONS: options, [CONDITIONS_VARIABLE]: this.#file, [ADDRESS_VARIABLE]: ip };
  }

  /** The fleet's time, in Unix ms. */
  nowMs(): number {
    return Date.now() + aheadMs(this.#conditions, Date.now());
  }

  get isInThePast(): boolean {
    return aheadMs(this.#conditions, Date.now()) < 0;
  }

  /** Cuts both directions between these addresses and those. */
  async cut(these: readonly string[], those: readonly string[]): Promise<void> {
    const cuts = { ...this.#conditions.cuts };
    for (const ip of these) cuts[ip] = [...(cuts[ip] ?? []), ...those];
    for (const ip of those) cuts[ip] = [...(cuts[ip] ?? []), ...these];
    await this.#change({ cuts });
  }

  /** Cuts these addresses from all others, also from those that no host has yet. */
  async isolate(these: readonly string[]): Promise<void> {
    const all = Array.from({ length: HOSTS_MAX }, (_, at) => `${SUBNET}.${at + 1}`);
    await this.cut(
      these,
      all.filter((ip) => !these.includes(ip)),
    );
  }

  /** Sets the round trip between these addresses and those, half of it in each direction. */
  async delay(these: readonly string[], those: readonly string[], roundTripMs: number): Promise<void> {
    const delays = { ...this.#conditions.delays };
    const to = (ips: readonly string[]): Record<string, number> =>
      Object.fromEntries(ips.map((ip) => [ip, roundTripMs / 2]));
    for (const ip of these) delays[ip] = { ...delays[ip], ...to(those) };
    for (const ip of those) delays[ip] = { ...delays[ip], ...to(these) };
    await this.#change({ delays });
  }

  async heal(): Promise<void> {
    await this.#change({ cuts: {} });
  }

  /** The jump is announced, so that all clocks make it at the same moment. */
  async skip(byMs: number): Promise<void> {
    assert(byMs >= 0, "time goes forward");
    await this.#change({ skips: [...this.#conditions.skips, { atMs: Date.now() + TAKES_EFFECT_MS, byMs }] });
  }

  async #change(change: Partial<Conditions>): Promise<void> {
    this.#conditions = { ...this.#conditions, ...change };
    this.#write();
    const effectiveMs = Date.now() + TAKES_EFFECT_MS;
    await until("the change has taken effect", () => Date.now() > effectiveMs);
  }

  #write(): void {
    writeFileSync(`${this.#file}.new`, JSON.stringify(this.#conditions));
    renameSync(`${this.#file}.new`, this.#file);
  }
}
