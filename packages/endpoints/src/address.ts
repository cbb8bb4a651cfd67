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
/** Splits `[::1]:80` or `db:80` into the bracketed or plain host, and the optional port. */
const HOST_AND_PORT = /^(?:\[([^\]]+)\]|([^:]+))(?::(\d{1,5}))?$/;
/**
 * Up to 253 characters in dot-separated labels. Each label has up to 63, and neither begins nor ends with a hyphen.
 * Single labels and underscores are accepted too, as in `worker-1` or `db_1.internal`.
 */
const HOST_NAME = /^(?=.{1,253}$)[a-z0-9_]([a-z0-9_-]{0,62}(?<!-))?(\.[a-z0-9_]([a-z0-9_-]{0,62}(?<!-))?)*$/;
/** Four numbers from 0 to 255. */
const IPV4 = /^(25[0-5]|2[0-4]\d|1?\d?\d)(\.(25[0-5]|2[0-4]\d|1?\d?\d)){3}$/;
const IPV6_GROUP = /^[0-9a-f]{1,4}$/i;
const IPV6_GROUP_COUNT = 8;

/** Returns undefined if the text is not an address to which a client could connect. */
export function parseAddress(text: string): Address | undefined {
  const trimmed = text.trim();
  if (isIpv6(withoutZone(trimmed))) return { host: withoutZone(trimmed), port: undefined };
  const [, bracketed, plain = "", digits] = HOST_AND_PORT.exec(trimmed) ?? [];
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
  const hasTwoColons = host.indexOf(":") !== host.lastIndexOf(":");
  if (!hasTwoColons) return false;
  // `::` may appear once, and stands for one or more groups of zeros.
  const sides = host.split("::");
  if (sides.length > 2) return false;
  const isAbbreviated = sides.length === 2;
  const groups = sides.flatMap((side) => (side === "" ? [] : side.split(":")));

  // An IPv4 address may replace the last two groups, as in `::ffff:10.0.0.7`.
  const lastGroup = groups.at(-1) ?? "";
  const hasIpv4 = lastGroup.includes(".");
  if (hasIpv4) {
    const isAtVeryEnd = sides.at(-1) !== "";
    if (!isAtVeryEnd || !isIpv4WithoutLeadingZeros(lastGroup)) return false;
  }
  const hexGroups = hasIpv4 ? groups.slice(0, -1) : groups;
  if (!hexGroups.every((group) => IPV6_GROUP.test(group))) return false;
  const groupCount = hexGroups.length + (hasIpv4 ? 2 : 0);
  return isAbbreviated ? groupCount < IPV6_GROUP_COUNT : groupCount === IPV6_GROUP_COUNT;
}

/** Whether the text is a network in CIDR notation, such as `10.1.0.0/16`. */
export function isNetwork(text: string): boolean {
  const [, address = "", bits] = /^([^/]+)\/(\d{1,3})$/.exec(text) ?? [];
  return (isIpv4WithoutLeadingZeros(address) && Number(bits) <= 32) || (isIpv6(address) && Number(bits) <= 128);
}

function isIpv4WithoutLeadingZeros(text: string): boolean {
  return IPV4.test(text) && !/\b0\d/.test(text);
}

/** The reverse of `parseAddress`. An IPv6 address always gets brackets, as URLs need them. */
export function formatAddress(host: string, port: number | undefined): string {
  return (host.includes(":") ? `[${host}]` : host) + (port === undefined ? "" : `:${port}`);
}
