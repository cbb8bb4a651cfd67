/**
 * Delays packets in user space, since not every kernel has netem. The hub marks a packet by its two addresses, and routes it through
 * the line that has their delay. All other packets stay in the kernel.
 *
 *   hub ── tap into-N ── wirefilter ── vde_switch ── tap back-N ── hub
 *
 * wirefilter can open only one tap itself. In the other order, the switch would drop packets whenever wirefilter is late.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Delays, withDelay } from "../loopback/conditions.ts";
import type { CommandLine } from "../processes/programs.ts";
import { Service } from "../processes/service.ts";
import { until } from "../until.ts";
import { FROM_A_LINK, type Hub } from "./hub.ts";

export const DELAY_PROGRAMS = ["vde_switch", "wirefilter"] as const;

/** Packets that can wait for a line's programs while the cores are busy. */
const QUEUE_PACKETS_MAX = 20_000;
/** Both taps have it. Without ARP, an interface sends to its own address, so the other one accepts the frame. */
const MAC = "02:00:00:00:00:01";
/** A line's number is also its mark and its routing table. The kernel reserves tables below this. */
const FIRST_LINE = 256;

export class DelayLines {
  readonly #hub: Hub;
  readonly #dir: string;
  /** By delay in ms, the number of its line. Lines stay, so that the end of a delay loses no packet. */
  readonly #lines = new Map<number, number>();
  readonly #programs: Service[] = [];
  #delays: Delays = {};
  #lastChange: Promise<void> = Promise.resolve();

  constructor(hub: Hub, dir: string) {
    this.#hub = hub;
    this.#dir = dir;
  }

  async set(these: readonly string[], those: readonly string[], roundTripMs: number): Promise<void> {
    this.#lastChange = this.#lastChange.then(async () => {
      if (roundTripMs > 0 && !this.#lines.has(roundTripMs / 2)) await this.#addLine(roundTripMs / 2);
      this.#delays = withDelay(this.#delays, these, those, roundTripMs);
      this.#hub.filter("delays", this.#rules());
    });
    await this.#lastChange;
  }

  async close(): Promise<void> {
    await Promise.all(this.#programs.map(async (program) => program.kill()));
  }

  #rules(): string[] {
    return Object.entries(this.#delays).flatMap(([from, delays]) =>
      Object.entries(delays)
        .filter(([, ms]) => ms > 0)
        .map(([to, ms]) => `${FROM_A_LINK} ip saddr ${from} ip daddr ${to} meta mark set ${this.#lines.get(ms)}`),
    );
  }

  async #addLine(oneWayMs: number): Promise<void> {
    const line = FIRST_LINE + this.#lines.size;
    const [into, back, socket] = [`into-${line}`, `back-${line}`, join(this.#dir, `line-${line}`)];
    for (const tap of [into, back]) {
      this.#hub.ip(
        `tuntap add ${tap} mode tap`,
        `link set ${tap} address ${MAC} arp off txqueuelen ${QUEUE_PACKETS_MAX} up`,
      );
    }
    await this.#start(["vde_switch", "--hub", "--tap", back, "--sock", socket], () => existsSync(join(socket, "ctl")));
    await this.#start(["wirefilter", "-v", `${socket}:tap://${into}`, "-d", String(oneWayMs)], () =>
      [into, back].every((tap) => this.#hub.run(["ip", "link", "show", tap]).includes("state UP")),
    );
    this.#hub.ip(`route add default dev ${into} table ${line}`, `rule add fwmark ${line} table ${line}`);
    this.#lines.set(oneWayMs, line);
  }

  async #start(command: CommandLine, isReady: () => boolean): Promise<void> {
    const [name] = command;
    const log = join(this.#dir, `${name}.log`);
    const program = new Service({ name, command, within: this.#hub.within, log, restarts: false });
    this.#programs.push(program);
    program.launch();
    await until(() => `${name} is ready: ${program.lastWords()}`, isReady);
  }
}
