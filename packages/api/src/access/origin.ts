/**
 * Keeps web pages from using the API through a browser on a worker. A page of another site sends its own address as `Origin`. A
 * page whose name was pointed at this host (DNS rebinding) sends that name as `Host`.
 */
import { isIP } from "node:net";

export interface Addressed {
  readonly host: string | undefined;
  readonly origin: string | undefined;
  readonly userAgent: string | undefined;
}

/**
 * Why the request is refused, in words; undefined if it is not. `isOurs` knows the names of this agent. Without `isStrict`, programs
 * may use other names as well: only browsers resolve names that a stranger chose.
 */
export function foreignProblem(
  { host, origin, userAgent = "" }: Addressed,
  isOurs: (name: string) => boolean,
  isStrict: boolean,
): string | undefined {
  const called = nameIn(host);
  const isOfBrowser = origin !== undefined || userAgent.startsWith("Mozilla/");
  if ((isStrict || isOfBrowser) && called !== undefined && !isOurs(called)) return `this agent is not called ${called}`;
  if (origin === undefined) return undefined;
  const from = /^https?:\/\/(.+)$/.exec(origin)?.[1];
  return from !== undefined && from === host ? undefined : `a page of ${origin} may not use this agent`;
}

/** True for names that no stranger can point at this host. */
export function isSafeName(name: string): boolean {
  return isIP(name) !== 0 || name === "localhost" || name.endsWith(".localhost");
}

/** The host's name or address in lower case, without brackets and port. */
export function nameIn(host: string | undefined): string | undefined {
  const [, bracketed, plain] = /^(?:\[([^\]]*)\]|([^:]*))(?::\d*)?$/.exec(host?.toLowerCase() ?? "") ?? [];
  return (bracketed ?? plain) || undefined;
}
