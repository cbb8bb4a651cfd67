/**
 * Prevents web pages from using the API through a browser that can reach an agent, such as a browser on a worker. The
 * access guard checks every request for two cases. A page of another site sends its own address in the `Origin` header.
 * A page whose domain has been pointed at this host (DNS rebinding) sends that domain in the `Host` header.
 */
import { isIP } from "node:net";

export interface Addressed {
  readonly host: string | undefined;
  readonly origin: string | undefined;
  readonly userAgent: string | undefined;
}

/**
 * Returns why the request must be rejected, or undefined if it is acceptable. `isOurs` recognises this agent's host
 * names. Without `isStrict`, clients other than browsers may use any name, because only browsers resolve names that an
 * attacker has chosen.
 */
export function originOrHostProblem(
  { host, origin, userAgent = "" }: Addressed,
  isOurs: (name: string) => boolean,
  isStrict: boolean,
): string | undefined {
  const hostName = nameIn(host);
  const isOfBrowser = origin !== undefined || userAgent.startsWith("Mozilla/");
  const mustCheckHost = hostName !== undefined && (isStrict || isOfBrowser);
  if (mustCheckHost && !isOurs(hostName)) return `${hostName} is not a known host name of this agent`;
  if (origin === undefined) return undefined;
  const originHost = /^https?:\/\/(.+)$/.exec(origin)?.[1];
  return originHost !== undefined && originHost === host ? undefined : `a page of ${origin} may not use this agent`;
}

/** True for names that an attacker cannot point at this host through DNS. */
export function isSafeName(name: string): boolean {
  return isIP(name) !== 0 || name === "localhost" || name.endsWith(".localhost");
}

/** The host's name or address in lower case, without brackets and port: `[::1]:7101` gives `::1`. */
export function nameIn(host: string | undefined): string | undefined {
  const [, bracketed, plain] = /^(?:\[([^\]]*)\]|([^:]*))(?::\d*)?$/.exec(host?.toLowerCase() ?? "") ?? [];
  return (bracketed ?? plain) || undefined;
}
