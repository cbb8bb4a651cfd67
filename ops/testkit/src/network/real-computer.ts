/** A host on the real network: its own interface, resolver files, file system for data, and wall clock. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Computer } from "../fleet-network.ts";
import { RESOLVER_VARIABLE } from "../loopback/names.ts";
import type { Environment } from "../processes/commands.ts";
import { SmallDisk } from "../sandbox/small-disk.ts";
import { WrongClock } from "../sandbox/wrong-clock.ts";
import { type Hub, linkOf } from "./hub.ts";
import { Namespace } from "./namespace.ts";

export const LOCALHOST = "127.0.0.1 localhost\n";
const DEVICE = "eth0";
/** Only what is used takes memory. */
const DISK_MEGABYTES = 4096;
/** How long packets may wait for a limited link. After this time they are dropped, as by a router. */
const LIMIT_QUEUE_MS = 400;
/** Every step ends in `exec`, so the process that the kit has started becomes the program. */
const WITH_OWN_RESOLVER =
  'mount --bind "$0/hosts" /etc/hosts && mount --bind "$0/resolv.conf" /etc/resolv.conf && exec "$@"';

export class RealComputer implements Computer {
  readonly ip: string;
  readonly listensAt = "0.0.0.0";
  readonly within: readonly string[];
  readonly env: Environment;
  readonly #hub: Hub;
  readonly #namespace: Namespace;
  readonly #disk: SmallDisk;
  readonly #clock: WrongClock;
  #hasPower = false;
  #bitsPerSecond = Infinity;

  constructor(hub: Hub, ip: string, dir: string, env: Environment) {
    mkdirSync(dir, { recursive: true });
    writeFileSync(join(dir, "hosts"), LOCALHOST);
    writeFileSync(join(dir, "resolv.conf"), `nameserver ${hub.address}\n`);
    this.#hub = hub;
    this.#namespace = new Namespace(join(dir, "host.net"));
    this.#disk = new SmallDisk(join(dir, "disk"), DISK_MEGABYTES);
    this.#clock = new WrongClock(dir);
    this.ip = ip;
    this.within = [...this.#namespace.within, "unshare", "--mount", "sh", "-c", WITH_OWN_RESOLVER, dir];
    this.env = { ...env, ...this.#clock.env, [RESOLVER_VARIABLE]: "system" };
    this.powerOn();
  }

  /** The namespace is new each time, so the host remembers none of its connections. */
  powerOn(): void {
    if (this.#hasPower) return;
    this.#hasPower = true;
    this.#namespace.create();
    this.#hub.plugIn(this.#namespace, DEVICE, this.ip);
    if (this.#bitsPerSecond !== Infinity) this.#applyLimit();
  }

  powerOff(): void {
    if (!this.#hasPower) return;
    this.#hasPower = false;
    this.#hub.unplug(this.ip);
    this.#namespace.remove();
  }

  /** Returns the address, which lasts until the host loses power. */
  addIpv6(isOnly: boolean): string {
    const ip = this.#hub.addIpv6(this.#namespace, DEVICE, this.ip);
    if (isOnly) this.#namespace.ip(`address delete ${this.ip}/32 dev ${DEVICE}`);
    return ip;
  }

  async setClock(aheadMs: number): Promise<void> {
    this.#clock.set(aheadMs);
    await this.#clock.untilSeen();
  }

  fillDisk(freeMegabytes: number): void {
    this.#disk.fill(freeMegabytes);
  }

  protectDisk(): void {
    this.#disk.protect();
  }

  freeDisk(): void {
    this.#disk.clear();
  }

  limit(bitsPerSecond: number): void {
    if (bitsPerSecond === this.#bitsPerSecond) return;
    this.#bitsPerSecond = bitsPerSecond;
    if (this.#hasPower) this.#applyLimit();
  }

  remove(): void {
    this.powerOff();
    this.#disk.remove();
  }

  /** At both ends of the link, since each can only limit what it sends. */
  #applyLimit(): void {
    const bucket = `tbf rate ${this.#bitsPerSecond}bit burst 16kb latency ${LIMIT_QUEUE_MS}ms`;
    const change = (device: string): string =>
      this.#bitsPerSecond === Infinity ? `qdisc del dev ${device} root` : `qdisc replace dev ${device} root ${bucket}`;
    this.#namespace.run(["tc", "-batch", "-"], [change(DEVICE)]);
    this.#hub.run(["tc", "-batch", "-"], [change(linkOf(this.ip))]);
  }
}
