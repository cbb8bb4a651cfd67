/**
 * The namespace that forwards all packets of a fleet. Faults happen here, on the way, so that neither end gets an error from its own
 * kernel. Packets to an address without a link vanish.
 */
import { join } from "node:path";
import { Namespace } from "./namespace.ts";

/** Matches the hub's ends of all links, in a rule of nft. */
export const FROM_A_LINK = 'iifname "link-*"';

/** The hub has it on every link. */
const GATEWAY_V6 = "fe80::1";

const KERNEL_SETTINGS = {
  "ipv4/ip_forward": 1,
  // A delayed packet comes back through another interface than its sender's.
  "ipv4/conf/all/rp_filter": 0,
  "ipv4/conf/default/rp_filter": 0,
  // The programs of a delay line pass packets as datagrams, and by default only ten can wait.
  "unix/max_dgram_qlen": 10_000,
};

export class Hub extends Namespace {
  /** The first three numbers of all its addresses. */
  readonly subnet: string;
  readonly address: string;

  constructor(dir: string, subnet: string) {
    super(join(dir, "hub.net"));
    this.subnet = subnet;
    this.address = `${subnet}.254`;
    this.create();
    const settings = Object.entries(KERNEL_SETTINGS).map(([key, value]) => `echo ${value} > /proc/sys/net/${key}`);
    this.run(["sh", "-e"], settings);
    this.ip(`address add ${this.address} dev lo`, "route add blackhole default");
  }

  /** Gives a namespace an interface with this address, and a route to the subnet alone. */
  plugIn(namespace: Namespace, device: string, ip: string): void {
    const link = linkOf(ip);
    this.ip(
      `link add ${link} type veth peer name ${device} netns ${namespace.file}`,
      `link set ${link} up`,
      `route add ${ip} dev ${link}`,
    );
    namespace.ip(
      `address add ${ip} dev ${device}`,
      // TCP would otherwise pass up to 64 kB as one packet, and a rule about sizes or a share of packets would judge that.
      `link set ${device} gso_max_segs 1 up`,
      `route add ${this.subnet}.0/24 via ${this.address} dev ${device} onlink`,
    );
  }

  /** Gives the interface of `plugIn` an IPv6 address too, and returns it. Drops and delays concern only IPv4. */
  addIpv6(namespace: Namespace, device: string, ip: string): string {
    const [, , fleet, host] = ip.split(".");
    const [network, link] = [`fd78:${fleet}::`, linkOf(ip)];
    this.run(["sh", "-e"], ["echo 1 > /proc/sys/net/ipv6/conf/all/forwarding"]);
    this.ip(`address add ${GATEWAY_V6}/64 dev ${link} nodad`, `route add ${network}${host} dev ${link}`);
    namespace.ip(
      `address add ${network}${host} dev ${device} nodad`,
      `route add ${network}/64 via ${GATEWAY_V6} dev ${device}`,
    );
    return network + host;
  }

  unplug(ip: string): void {
    this.ip(`link delete ${linkOf(ip)}`);
  }
}

/** The hub's end of the link to this address. */
export function linkOf(ip: string): string {
  return `link-${ip.split(".").at(-1)}`;
}
