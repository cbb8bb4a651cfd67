/** Names, addresses and networks of hosts, in forms that can be compared. */
import { BlockList, isIP } from "node:net";

export const MACHINE_NAME = /^\w[\w.-]{0,62}$/;
const HOST = /^[a-z0-9]([a-z0-9.-]{0,252}[a-z0-9])?$/i;

/** The one spelling that HTTPS clients make of a name or an address; undefined if it is neither. */
export function canonicalHost(text: string): string | undefined {
  const host = text.replace(/^\[(.*)\]$/, "$1").replace(/^::ffff:(?=\d+\.)/i, "");
  if (isIP(host) === 0 && !HOST.test(host)) return undefined;
  const url = `https://${isIP(host) === 6 ? `[${host}]` : host}`;
  return URL.canParse(url) ? new URL(url).hostname.replace(/^\[|\]$/g, "") : undefined;
}

/** Such as `10.1.0.0/16`. */
export function isNetwork(text: string): boolean {
  const [, address = "", bits] = /^([^/%]+)\/(\d{1,3})$/.exec(text) ?? [];
  return isIP(address) !== 0 && Number(bits) <= (isIP(address) === 4 ? 32 : 128);
}

export function isInNetwork(ip: string, network: string): boolean {
  const [address = "", bits] = network.split("/");
  const list = new BlockList();
  list.addSubnet(address, Number(bits), familyOf(address));
  return list.check(ip, familyOf(ip));
}

function familyOf(ip: string): "ipv4" | "ipv6" {
  return isIP(ip) === 6 ? "ipv6" : "ipv4";
}
