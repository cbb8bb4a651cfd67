/**
 * Turns a placement into a DNS answer: addresses if found, NXDOMAIN if absent, SERVFAIL if unknown. The names are:
 *
 *   <app>.<domain>            the nearest region where the app runs
 *   <app>.<region>.<domain>   a given region
 *   <app>.all.<domain>        every region; SRV records prefer the nearest
 *   ip-<hex>.<domain>         an address, as the target of SRV records
 *
 * DNS: RFC 1034 and 1035; SRV: RFC 2782; caching of NXDOMAIN: RFC 2308.
 */
import { isIP } from "node:net";
import { type Endpoint as Listed, type EndpointRules, endpointsToUse } from "@patina/endpoints";
import type { Placement, ResolveOptions } from "@patina/router";

export interface DnsConfig {
  /** Lower case, without a final dot. */
  readonly domain: string;
  /** How long resolvers may cache an answer, and the oldest cached answer to use without asking the region. */
  readonly ttlSeconds: number;
  /** Which machines are endpoints. */
  readonly rules: EndpointRules;
  /** Addresses per answer. */
  readonly recordsMax: number;
}

export interface Endpoint {
  readonly host: string;
  /** `name`: the machine is registered by its host name. */
  readonly family: 4 | 6 | "name";
  /** 0 if the address has no port: then there is no SRV record. */
  readonly port: number;
  /** For SRV records: 0 for the nearest region of the answer. */
  readonly priority: number;
}

/** What the router knows about names. */
export interface KnownNames {
  readonly hasRegion: (region: string) => boolean;
  /** The app that has this name apart from its case. */
  readonly spellingOf: (lower: string) => string | undefined;
}

/** The meaning of a name. */
export type Asked =
  | { readonly kind: "app"; readonly app: string; readonly region: string | undefined; readonly isEverywhere: boolean }
  | { readonly kind: "address"; readonly endpoint: Endpoint }
  /** The domain itself. */
  | { readonly kind: "apex" }
  | { readonly kind: "nothing" }
  /** Outside the domain. */
  | { readonly kind: "foreign" };

/** Instead of a region's name. */
export const EVERYWHERE = "all";

/** The DNS ignores case. An app's name may have dots, which a region's name never has. */
export function parseName(name: string, domain: string, { hasRegion, spellingOf }: KnownNames): Asked {
  const lower = name.toLowerCase().replace(/\.$/, "");
  if (lower === domain) return { kind: "apex" };
  if (!lower.endsWith(`.${domain}`)) return { kind: "foreign" };
  const labels = lower.slice(0, -domain.length - 1).split(".");
  while (labels.length > 1 && labels[0]?.startsWith("_") === true) labels.shift(); // The prefix `_http._tcp.` of SRV queries.
  if (labels.includes("")) return { kind: "nothing" };
  const [first = ""] = labels;
  const whole = labels.join(".");
  if (labels.length === 1) {
    const address = endpointOf(first);
    if (address !== undefined) return { kind: "address", endpoint: address };
    return { kind: "app", app: spellingOf(first) ?? first, region: undefined, isEverywhere: false };
  }
  const region = labels.at(-1) ?? "";
  const inRegion = labels.slice(0, -1).join(".");
  const isEverywhere = region === EVERYWHERE && !hasRegion(region);
  if (isEverywhere || hasRegion(region)) {
    const app = spellingOf(inRegion) ?? (labels.length === 2 ? first : undefined);
    if (app !== undefined) return { kind: "app", app, region: isEverywhere ? undefined : region, isEverywhere };
  }
  const app = spellingOf(whole);
  return app === undefined ? { kind: "nothing" } : { kind: "app", app, region: undefined, isEverywhere: false };
}

/** The name of an address, as the target of an SRV record. */
export function nameOfAddress(
  { host, family }: { readonly host: string; readonly family: 4 | 6 },
  domain: string,
): string {
  const bytes = family === 4 ? host.split(".").map(Number) : bytesOfV6(host);
  return `ip-${bytes.map((byte) => byte.toString(16).padStart(2, "0")).join("")}.${domain}`;
}

export function optionsFor({ region }: { readonly region: string | undefined }): ResolveOptions {
  return region === undefined ? {} : { regions: [region] };
}

/** The endpoints of the first region that has any, or of all regions. Empty if no machine has an address. */
export function endpointsOf({ regions }: Placement, rules: EndpointRules, isEverywhere = false): Endpoint[] {
  const listed = endpointsToUse(regions, rules);
  const nearestFirst = [...new Set(listed.map(({ region }) => region))];
  return listed
    .filter(({ region }) => isEverywhere || region === nearestFirst[0])
    .map((endpoint) => recordOf(endpoint, nearestFirst.indexOf(endpoint.region)));
}

function recordOf({ host, port = 0 }: Listed, priority: number): Endpoint {
  const family = isIP(host);
  return { host, family: family === 4 || family === 6 ? family : "name", port, priority };
}

function endpointOf(label: string): Endpoint | undefined {
  const [, hex] = /^ip-((?:[0-9a-f]{8})|(?:[0-9a-f]{32}))$/.exec(label) ?? [];
  if (hex === undefined) return undefined;
  const groups = hex.match(hex.length === 8 ? /../g : /..../g) ?? [];
  if (hex.length === 32) return { host: groups.join(":"), family: 6, port: 0, priority: 0 };
  return { host: groups.map((byte) => Number.parseInt(byte, 16)).join("."), family: 4, port: 0, priority: 0 };
}

/** `address` was accepted by `isIP`. */
function bytesOfV6(host: string): number[] {
  const [head = "", tail] = host.toLowerCase().replace(/%.*$/, "").split("::");
  const groupsOf = (part: string): number[] => (part === "" ? [] : part.split(":").flatMap(wordsOf));
  const [before, after] = [groupsOf(head), groupsOf(tail ?? "")];
  const zeros = Array<number>(tail === undefined ? 0 : 8 - before.length - after.length).fill(0);
  return [...before, ...zeros, ...after].flatMap((word) => [word >> 8, word & 255]);
}

/** A group of hexadecimal digits, or an IPv4 address at the end. */
function wordsOf(group: string): number[] {
  if (!group.includes(".")) return [Number.parseInt(group, 16)];
  const [a = 0, b = 0, c = 0, d = 0] = group.split(".").map(Number);
  return [a * 256 + b, c * 256 + d];
}
