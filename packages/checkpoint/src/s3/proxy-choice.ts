/** Decides from `HTTPS_PROXY` and `NO_PROXY` whether an HTTPS request goes through a proxy. The rules are those that curl and Go share. */
import { BlockList, isIP } from "node:net";
import { type HostSettings, isLoopback } from "@patina/system";

/** Undefined for a direct connection, also if the variable names no HTTP proxy, such as one for SOCKS. */
export function proxyFor(host: string, port: number, settings: HostSettings): URL | undefined {
  const proxy = readProxy(variable("https_proxy", settings)?.value ?? "");
  return typeof proxy === "string" || isExcepted(host, port, settings) ? undefined : proxy;
}

/**
 * Why a server is dialled directly, although curl would take a proxy for it. That is no error, since the direct way may work. The text
 * never has the value, which may hold a password.
 */
export function whyIgnored({ protocol, hostname, port }: URL, settings: HostSettings): string | undefined {
  const isHttps = protocol === "https:";
  const host = hostname.replace(/^\[|\]$/g, "");
  const own = variable(isHttps ? "https_proxy" : "http_proxy", settings);
  const named = own ?? variable("all_proxy", settings);
  if (named === undefined || isExcepted(host, Number(port || (isHttps ? 443 : 80)), settings)) return undefined;
  const read = own === undefined ? "only HTTPS_PROXY is read. Set that" : readProxy(own.value);
  const why = isHttps ? read : "an http:// endpoint never uses a proxy. Use https:// and HTTPS_PROXY";
  if (typeof why !== "string") return undefined;
  return `${named.name} is ignored, and the store is dialled directly: ${why}, or add ${host} to NO_PROXY if the direct way is right`;
}

/** The name in lower case comes first. */
function variable(
  lower: "https_proxy" | "http_proxy" | "all_proxy" | "no_proxy",
  settings: HostSettings,
): { name: string; value: string } | undefined {
  const name = settings[lower] ? lower : (lower.toUpperCase() as Uppercase<typeof lower>);
  const value = settings[name]?.trim();
  return value ? { name, value } : undefined;
}

/** The proxy, or else the cause and the remedy. */
function readProxy(value: string): URL | string {
  const text = /^[a-z][a-z\d+.-]*:\/\//i.test(value) ? value : `http://${value}`;
  if (!/^https?:/i.test(text)) return "it names no HTTP proxy. Write http://HOST:PORT or https://HOST:PORT";
  // In `ops:123#x@proxy`, a URL's host is `ops`.
  if (/\/\/.*[#?/\\].*@/.test(text))
    return "its password or user has a #, ?, / or \\. Write these as %23, %3F, %2F and %5C";
  if (!URL.canParse(text)) return "it is no URL. Write http://HOST:PORT, or http://USER:PASSWORD@HOST:PORT";
  const url = new URL(text);
  [url.username, url.password] = [escaped(url.username), escaped(url.password)];
  return url;
}

/** A `%` that begins no escape stands for itself, as in `50%off`. */
function escaped(part: string): string {
  return part.replaceAll(/(?:%[\da-f]{2})+|%/gi, (escapes) => {
    try {
      return encodeURIComponent(decodeURIComponent(escapes));
    } catch {
      return escapes.replaceAll("%", "%25");
    }
  });
}

function isExcepted(host: string, port: number, settings: HostSettings): boolean {
  const name = host.toLowerCase().replace(/\.$/, "");
  const exceptions = (variable("no_proxy", settings)?.value ?? "").toLowerCase().split(/[\s,]+/);
  return isLoopback(name) || exceptions.some((entry) => covers(entry, name, port));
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
