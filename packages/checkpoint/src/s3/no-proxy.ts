/**
 * Matches a server against `NO_PROXY`, the list of servers that S3 requests reach without a proxy. For example,
 * `.corp.example, 10.0.0.0/8, minio:9000` covers a domain with its subdomains, a network, and one port of one host.
 */
import { BlockList, isIP } from "node:net";
import { isLoopback } from "@patina/system";

/** `noProxy` is the variable's value. A loopback address bypasses the proxy even if it is not listed. */
export function matchesNoProxy(noProxy: string, host: string, port: number): boolean {
  const name = host.toLowerCase().replace(/\.$/, "");
  const entries = noProxy.toLowerCase().split(/[\s,]+/);
  return isLoopback(name) || entries.some((entry) => covers(entry, name, port));
}

/**
 * Whether an entry of `NO_PROXY` matches the host. An entry is `*`, a domain, an address or a network, and may end in a
 * port.
 */
function covers(entry: string, host: string, port: number): boolean {
  if (entry === "*") return true;
  // Splits `[fd00::1]:9000` or `minio:9000` into the host and the optional port.
  const [, bracketed, plain, onlyPort] = /^(?:\[(.+)\]|([^:]+))(?::(\d+))?$/.exec(entry) ?? [];
  if (onlyPort !== undefined && Number(onlyPort) !== port) return false;
  // An IPv6 address without brackets does not match the pattern, and is taken whole.
  const domainOrNetwork = bracketed ?? plain ?? entry;
  if (isIP(host) !== 0) return isInNetwork(host, domainOrNetwork);
  const domain = domainOrNetwork.replace(/^\*?\./, "").replace(/\.$/, "");
  return domain !== "" && (host === domain || host.endsWith(`.${domain}`));
}

function isInNetwork(ip: string, network: string): boolean {
  const [, networkAddress = "", bits] = /^([^/]+)(?:\/(\d+))?$/.exec(network) ?? [];
  if (isIP(networkAddress) !== isIP(ip)) return false;
  const [family, bitsMax] = isIP(ip) === 4 ? (["ipv4", 32] as const) : (["ipv6", 128] as const);
  const prefix = Number(bits ?? bitsMax);
  if (prefix > bitsMax) return false;
  const list = new BlockList();
  list.addSubnet(networkAddress, prefix, family);
  return list.check(ip, family);
}
