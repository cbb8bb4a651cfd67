/** Decides from `HTTPS_PROXY` and `NO_PROXY` whether an HTTPS request goes through a proxy. The rules are those that curl and Go share. */
import { BlockList, isIP } from "node:net";
import { type HostSettings, isLoopback } from "@patina/system";

/** Undefined for a direct connection, also if the variable names no HTTP proxy, such as one for SOCKS. */
export function proxyFor(host: string, port: number, settings: HostSettings): URL | undefined {
  const named = (settings.https_proxy || settings.HTTPS_PROXY || "").trim();
  const url = named.includes("://") ? named : `http://${named}`;
  if (!/^https?:/i.test(url) || !URL.canParse(url)) return undefined;
  const name = host.toLowerCase().replace(/\.$/, "");
  const exceptions = (settings.no_proxy || settings.NO_PROXY || "").toLowerCase().split(/[\s,]+/);
  const isDirect = isLoopback(name) || exceptions.some((entry) => covers(entry, name, port));
  return isDirect ? undefined : new URL(url);
}

/** An entry is `*`, a domain, an address or a network, and may end in a port. */
function covers(entry: string, host: string, port: number): boolean {
  if (entry === "*") return true;
  const [, bracketed, plain, onlyPort] = /^(?:\[(.+)\]|([^:]+))(?::(\d+))?$/.exec(entry) ?? [];
  if (onlyPort !== undefined && Number(onlyPort) !== port) return false;
  const place = bracketed ?? plain ?? entry;
  if (isIP(host) !== 0) return isInNetwork(host, place);
  const domain = place.replace(/^\*?\./, "").replace(/\.$/, "");
  return domain !== "" && (host === domain || host.endsWith(`.${domain}`));
}

function isInNetwork(ip: string, network: string): boolean {
  const [, first = "", bits] = /^([^/]+)(?:\/(\d+))?$/.exec(network) ?? [];
  if (isIP(first) !== isIP(ip)) return false;
  const [family, bitsMax] = isIP(ip) === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  const prefix = Number(bits ?? bitsMax);
  if (prefix > bitsMax) return false;
  const list = new BlockList();
  list.addSubnet(first, prefix, family);
  return list.check(ip, family);
}
