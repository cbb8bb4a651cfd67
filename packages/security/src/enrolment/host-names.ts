/**
 * Validates and normalises the names, addresses and networks of hosts that join a fleet. One address can be written in
 * several ways, so addresses must be normalised before they are compared.
 */
import { BlockList, isIP } from "node:net";

/** The syntax of the name under which a host joins, such as `iad-1`. */
export const MACHINE_NAME = /^\w[\w.-]{0,62}$/;
const HOST = /^[a-z0-9]([a-z0-9.-]{0,252}[a-z0-9])?$/i;

/**
 * Normalises a host name or IP address in the same way as HTTPS clients do. Returns undefined if the text is neither.
 */
export function canonicalHost(text: string): string | undefined {
  // Remove the brackets around an IPv6 address, and the prefix of an IPv4-mapped address.
  const host = text.replace(/^\[(.*)\]$/, "$1").replace(/^::ffff:(?=\d+\.)/i, "");
  if (isIP(host) === 0 && !HOST.test(host)) return undefined;
  const url = `https://${isIP(host) === 6 ? `[${host}]` : host}`;
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, "") : undefined;
}

export function isInNetwork(ip: string, network: string): boolean {
  const [address = "", bits] = network.split("/");
  const list = new BlockList();
  // Node's `BlockList` is used only to match the subnet.
  list.addSubnet(address, Number(bits), familyOf(address));
  return list.check(ip, familyOf(ip));
}

function familyOf(ip: string): "ipv4" | "ipv6" {
  return isIP(ip) === 6 ? "ipv6" : "ipv4";
}
