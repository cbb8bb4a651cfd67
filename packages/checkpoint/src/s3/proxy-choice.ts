/**
 * Decides from the environment variables `HTTPS_PROXY` and `NO_PROXY` whether a request to an S3 store goes through a
 * proxy. There is no standard for these variables, so this file follows the rules that curl and Go have in common. It
 * also explains to the operator why a proxy setting is being ignored.
 *
 * The library `proxy-from-env` would match neither networks nor a bare domain's subdomains in `NO_PROXY`.
 */
import type { HostSettings } from "@patina/system";
import { matchesNoProxy } from "./no-proxy.ts";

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
  if (proxyVariable === undefined) return undefined;
  const defaultPort = isHttps ? 443 : 80;
  if (bypassesProxy(host, Number(port || defaultPort), settings)) return undefined;
  const warning = (why: string): string =>
    `${proxyVariable.name} is ignored, and the store is dialled directly: ${why}, or add ${host} to NO_PROXY if it needs no proxy`;
  if (!isHttps) return warning("an http:// endpoint never uses a proxy. Use https:// and HTTPS_PROXY");
  if (forProtocol === undefined) return warning("only HTTPS_PROXY is read. Set that");
  const proxyOrProblem = readProxy(forProtocol.value);
  return proxyOrProblem instanceof URL ? undefined : warning(proxyOrProblem);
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
  return matchesNoProxy(variable("no_proxy", settings)?.value ?? "", host, port);
}
