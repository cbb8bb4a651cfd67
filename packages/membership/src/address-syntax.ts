/**
 * Validates the `host:port` address that a member advertises, such as `10.0.0.7:7946`, `[fd00::7]:7946` or
 * `iad-1.internal:7946`. It is checked at startup, and whenever a member's record is read from a datagram or a file.
 */

/** Captures either a host in brackets or a host without colons, and then the port. */
const HOST_AND_PORT = /^(?:\[([^\]]*)\]|([^:]*)):(\d{1,5})$/;
/** Four numbers from 0 to 255, without leading zeros, and with dots only between them. */
const V4 = /^((25[0-5]|2[0-4]\d|1\d\d|[1-9]?\d)(\.(?!$)|$)){4}$/;
/** One dot-separated part of a DNS name: up to 63 characters, with no hyphen at either end. */
const LABEL = /^[a-z0-9_]([a-z0-9_-]{0,61}[a-z0-9_])?$/i;
const NAME_CHARACTERS_MAX = 253;

/**
 * Whether `text` is a `host:port` address that all members can use. The host must be an IPv4 address, an IPv6 address
 * in brackets and without a zone, or an ASCII name. The port must be from 1 to 65535. Members put the address into a
 * URL to connect, and URLs accept nothing else.
 */
export function isAddress(text: string): boolean {
  const match = HOST_AND_PORT.exec(text);
  if (match === null) return false;
  const [, bracketedHost, host = "", port] = match;
  if (Number(port) < 1 || Number(port) > 65_535) return false;
  if (bracketedHost !== undefined) return isV6(bracketedHost);
  return V4.test(host) || isName(host);
}

/** Whether `host` is a valid DNS name. Its last label must not be a number, or a URL parser would read it as IPv4. */
function isName(host: string): boolean {
  const labels = host.replace(/\.$/, "").split(".");
  const isNumber = /^(\d+|0x[0-9a-f]*)$/i.test(labels.at(-1) ?? "");
  return host.length <= NAME_CHARACTERS_MAX && !isNumber && labels.every((label) => LABEL.test(label));
}

function isV6(host: string): boolean {
  // An IPv6 address may end in an IPv4 address, as in `::ffff:10.0.0.7`.
  const trailingV4 = /(?<=:)[^:]*\.[^:]*$/.exec(host)?.[0];
  if (trailingV4 !== undefined && !V4.test(trailingV4)) return false;
  const halves = host.replace(/[^:]*\.[^:]*$/, "0:0").split("::"); // The dotted part stands for two groups.
  const groups = halves.flatMap((half) => (half === "" ? [] : half.split(":")));
  // An address has eight groups, or fewer if a single `::` stands for the rest.
  const hasValidGroupCount = halves.length === 1 ? groups.length === 8 : halves.length === 2 && groups.length < 8;
  return hasValidGroupCount && groups.every((group) => /^[0-9a-f]{1,4}$/i.test(group));
}
