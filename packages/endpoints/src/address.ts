/**
 * Parses and formats the address in a machine's row, which is `HOST`, `HOST:PORT`, `[IPV6]:PORT` or a bare IPv6
 * address. A machine whose address cannot be parsed is never listed as an endpoint.
 */

export interface Address {
  /** An IP address, or a host name in lower case. */
  readonly host: string;
  readonly port: number | undefined;
}

const PORT_MAX = 65_535;
/** Accepts single labels and underscores too, as in `worker-1` or `db_1.internal`. */
const HOST_NAME = /^(?=.{1,253}$)[a-z0-9_]([a-z0-9_-]{0,62}(?<!-))?(\.[a-z0-9_]([a-z0-9_-]{0,62}(?<!-))?)*$/;
const IPV4 = /^(25[0-5]|2[0-4]\d|1?\d?\d)(\.(25[0-5]|2[0-4]\d|1?\d?\d)){3}$/;

/** Returns undefined if the text is not an address to which a client could connect. */
export function parseAddress(text: string): Address | undefined {
  const trimmed = text.trim();
  if (isIpv6(withoutZone(trimmed))) return { host: withoutZone(trimmed), port: undefined };
  const [, bracketed, plain = "", digits] = /^(?:\[([^\]]+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(trimmed) ?? [];
  const port = digits === undefined ? undefined : Number(digits);
  if (port !== undefined && (port === 0 || port > PORT_MAX)) return undefined;
  if (bracketed !== undefined) {
    const host = withoutZone(bracketed);
    return isIpv6(host) ? { host, port } : undefined;
  }
  const host = plain.toLowerCase().replace(/\.$/, "");
  // A name whose last label is a number, such as `10.0.0.256`, is a mistyped IP address.
  const isName = HOST_NAME.test(host) && !/(^|\.)\d+$/.test(host);
  return IPV4.test(host) || isName ? { host, port } : undefined;
}

/** A zone such as `%eth0` means something only on its own host. */
function withoutZone(host: string): string {
  return host.replace(/%.*$/, "");
}

export function isIpv4(host: string): boolean {
  return IPV4.test(host);
}

export function isIpv6(host: string): boolean {
  // An IPv6 address has at least two colons.
  if (host.indexOf(":") === host.lastIndexOf(":")) return false;
  const [head = "", tail, ...more] = host.split("::");
  if (more.length > 0) return false;
  const groups = [head, tail ?? ""].flatMap((part) => (part === "" ? [] : part.split(":")));
  const last = groups.at(-1) ?? "";
  const hasIpv4 = last.includes(".");
  // An embedded IPv4 address must come at the very end, and its numbers may not have leading zeros.
  if (hasIpv4 && (tail === "" || !IPV4.test(last) || /\b0\d/.test(last))) return false;
  const hex = hasIpv4 ? groups.slice(0, -1) : groups;
  // An embedded IPv4 address counts as two of the eight groups, and `::` stands for at least one.
  const length = hex.length + (hasIpv4 ? 2 : 0);
  return hex.every((group) => /^[0-9a-f]{1,4}$/i.test(group)) && (tail === undefined ? length === 8 : length < 8);
}

/** The reverse of `parseAddress`. An IPv6 address always gets brackets, as URLs need them. */
export function formatAddress(host: string, port: number | undefined): string {
  return (host.includes(":") ? `[${host}]` : host) + (port === undefined ? "" : `:${port}`);
}
