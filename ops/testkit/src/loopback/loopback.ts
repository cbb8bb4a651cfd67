/** A fleet's network without root. Each host has an address of its own in 127.0.0.0/8, and `preload.ts` imitates the faults. */
import { assert } from "@patina/base";
import { freePorts } from "@patina/security/testing";
import type { Computer, FleetNetwork, Ports } from "../fleet-network.ts";
import type { ConditionsFile } from "./conditions-file.ts";
import { ADDRESS_VARIABLE, withDelay } from "./conditions.ts";

const SUBNET = "127.0.1";
const HOSTS_MAX = 254;
const PORTS_PER_AGENT = 7;

export class Loopback implements FleetNetwork {
  readonly ports: Ports;
  readonly sharingPorts: Ports;
  readonly operatorIp = "127.0.0.1";
  readonly #conditions: ConditionsFile;
  #hosts = 0;

  /** The fleet takes `port` and the ports after it. */
  constructor(conditions: ConditionsFile, port: number) {
    this.#conditions = conditions;
    this.ports = portsFrom(port);
    this.sharingPorts = portsFrom(port + PORTS_PER_AGENT);
  }

  static async create(conditions: ConditionsFile): Promise<Loopback> {
    return new Loopback(conditions, await freePorts(2 * PORTS_PER_AGENT));
  }

  /** Fleets may have the same addresses, since their ports differ. */
  addComputer(): Computer {
    assert(this.#hosts < HOSTS_MAX, `a fleet has at most ${HOSTS_MAX} hosts in its life`);
    const ip = `${SUBNET}.${++this.#hosts}`;
    const conditions = this.#conditions;
    return {
      ip,
      listensAt: ip,
      within: [],
      env: { ...conditions.env, [ADDRESS_VARIABLE]: ip },
      setClock: async (aheadMs) => conditions.change({ clocks: { ...conditions.current.clocks, [ip]: aheadMs } }),
      // An address on loopback is always there, and so a host without power refuses connections.
      powerOn: () => undefined,
      powerOff: () => undefined,
      fillDisk: lacksDisk,
      protectDisk: lacksDisk,
      freeDisk: lacksDisk,
    };
  }

  async cut(these: readonly string[], those: readonly string[] = allBut(these)): Promise<void> {
    const cuts = { ...this.#conditions.current.cuts };
    // A shared host can be on both sides, and still reaches itself.
    for (const ip of these) cuts[ip] = [...(cuts[ip] ?? []), ...those.filter((other) => other !== ip)];
    for (const ip of those) cuts[ip] = [...(cuts[ip] ?? []), ...these.filter((other) => other !== ip)];
    await this.#conditions.change({ cuts });
  }

  async delay(these: readonly string[], those: readonly string[], roundTripMs: number): Promise<void> {
    await this.#conditions.change({ delays: withDelay(this.#conditions.current.delays, these, those, roundTripMs) });
  }

  async heal(): Promise<void> {
    await this.#conditions.change({ cuts: {} });
  }
}

function portsFrom(port: number): Ports {
  return {
    gossip: port,
    api: port + 1,
    dns: port + 2,
    consul: port + 3,
    corrosion: port + 4,
    postgres: port + 5,
    xds: port + 6,
  };
}

function allBut(these: readonly string[]): string[] {
  return Array.from({ length: HOSTS_MAX }, (_, at) => `${SUBNET}.${at + 1}`).filter((ip) => !these.includes(ip));
}

function lacksDisk(): never {
  throw new Error('hosts on loopback share one disk: start the fleet with `network: "real"`');
}
