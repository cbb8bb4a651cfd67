/**
 * Decides from the environment variables `HTTPS_PROXY` and `NO_PROXY` whether a request to an S3 store goes through a
 * proxy. There is no standard for these variables, so this file follows the rules that curl and Go have in common. It
 * also explains to the operator why a proxy setting is being ignored.
 */
import { BlockList, isIP } from "node:net";
import { type HostSettings, isLoopback } from "@patina/system";

/**
 * Returns the proxy to use, or undefined for a direct connection. A proxy that does not speak HTTP, such as SOCKS, is
 * ignored.
 */
export function proxyFor(host: string, port: number, settings: HostSettings): URL | undefined {
  const proxy = readProxy(variable("https_proxy", settings)?.value ?? "");
  return typeof proxy === "string" || bypassesProxy(host, port, settings) ? undefined : proxy;
}

/**
 * Returns a warning if Patina connects to this server directly although curl would use a proxy. This is not an error,
 * because the direct connection may work. The warning never quotes the variable's value, which may contain a password.
 */
export function whyIgnored({ protocol, hostname, port }: URL, settings: HostSettings): string | undefined {
  const isHttps = protocol === "https:";
  const host = hostname.replace(/^\[|\]$/g, "");
  const forProtocol = variable(isHttps ? "https_proxy" : "http_proxy", settings);
  const proxyVariable = forProtocol ?? variable("all_proxy", settings);
  if (proxyVariable === undefined || bypassesProxy(host, Number(port || (isHttps ? 443 : 80)), settings))
    return undefined;
  const proxyOrProblem =
    forProtocol === undefined ? "only HTTPS_PROXY is read. Set that" : readProxy(forProtocol.value);
  const why = isHttps ? proxyOrProblem : "an http:// endpoint never uses a proxy. Use https:// and HTTPS_PROXY";
  // A URL instead of a text means that the proxy is usable, and so is not ignored.
  if (typeof why !== "string") return undefined;
  return `${proxyVariable.name} is ignored, and the store is dialled directly: ${why}, or add ${host} to NO_PROXY if it needs no proxy`;
}

/** Reads an environment variable. The lower-case name takes precedence over the upper-case one. */
function variable(
  lower: "https_proxy" | "http_proxy" | "all_proxy" | "no_proxy",
  settings: HostSettings,
): { name: string; value: string } | undefined {
  const name = settings[lower] ? lower : (lower.toUpperCase() as Uppercase<typeof lower>);
  const value = settings[name]?.trim();
  return value ? { name, value } : undefined;
}

/** Parses a proxy setting. If the setting is unusable, it returns a text with the cause and the remedy. */
function readProxy(value: string): URL | string {
  const text = /^[a-z][a-z\d+.-]*:\/\//i.test(value) ? value : `http://${value}`;
  if (!/^https?:/i.test(text)) return "it names no HTTP proxy. Write http://HOST:PORT or https://HOST:PORT";
  // These characters end the host part of a URL. For example, `ops:123#x@proxy` would be read as the host `ops`.
  if (/\/\/.*[#?/\\].*@/.test(text))
    return "its password or user has a #, ?, / or \\. Write these as %23, %3F, %2F and %5C";
  if (!URL.canParse(text)) return "it is not a URL. Write http://HOST:PORT, or http://USER:PASSWORD@HOST:PORT";
  const url = new URL(text);
  url.username = escaped(url.username);
  url.password = escaped(url.password);
  return url;
}

/**
 * Normalises percent-encoding. A `%` that does not start a valid escape is taken literally, as in the password
 * `50%off`.
 */
function escaped(part: string): string {
  return part.replaceAll(/(?:%[\da-f]{2})+|%/gi, (escapes) => {
    try {
      return encodeURIComponent(decodeURIComponent(escapes));
    } catch {
      return escapes.replaceAll("%", "%25");
    }
  });
}

function bypassesProxy(host: string, port: number, settings: HostSettings): boolean {
  const name = host.toLowerCase().replace(/\.$/, "");
  const exceptions = (variable("no_proxy", settings)?.value ?? "").toLowerCase().split(/[\s,]+/);
  return isLoopback(name) || exceptions.some((entry) => covers(entry, name, port));
}

/**
 * Whether an entry of `NO_PROXY` matches the host. An entry is `*`, a domain, an address or a network, and may end in a
 * port.
 */
function covers(entry: string, host: string, port: number): boolean {
  if (entry === "*") return true;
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
