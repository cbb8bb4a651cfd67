/**
 * Encodes names, addresses and records in the DNS wire format (RFC 1035, 3 and 4.1.4; SRV: RFC 2782). These are the
 * building blocks from which the DNS server prepares its records and replies.
 */

/**
 * Binary data as a string with one character per byte. Short strings take far less memory than buffers, and are faster
 * to join and compare.
 */
export type Bytes = string;

export const TYPE = { A: 1, NS: 2, SOA: 6, AAAA: 28, SRV: 33, OPT: 41, ANY: 255 } as const;
export const CLASS = { IN: 1, ANY: 255 } as const;
export const HEADER_BYTES = 12;
export const LABEL_BYTES_MAX = 63;
export const NAME_BYTES_MAX = 255;
const IPV4_BYTES = 4;
const POINTER = 0xc000;

export function u16(value: number): Bytes {
  return String.fromCharCode((value >> 8) & 255, value & 255);
}

export function u32(value: number): Bytes {
  return u16(value >>> 16) + u16(value);
}

/** Returns a compression pointer, which stands for the name at this offset in the message. */
export function pointerTo(offset: number): Bytes {
  return u16(POINTER | offset);
}

/** Points to the name that the client asked for, which directly follows the header. */
export const QUESTION_NAME = pointerTo(HEADER_BYTES);

/** Returns undefined if the name is not valid in DNS, because it is too long or has an empty or overlong label. */
export function encodeName(name: string): Bytes | undefined {
  const labels = Buffer.from(name).toString("latin1").replace(/\.$/, "").split(".");
  if (labels.some(({ length }) => length === 0 || length > LABEL_BYTES_MAX)) return undefined;
  const encoded = [...labels.map((label) => String.fromCharCode(label.length) + label), "\0"].join("");
  return encoded.length > NAME_BYTES_MAX ? undefined : encoded;
}

/** Decodes a well-formed name that contains no pointer. The result has no trailing dot. */
export function decodeName(name: Bytes): string {
  const labels: Bytes[] = [];
  for (let at = 0; name.charCodeAt(at) > 0; at += 1 + name.charCodeAt(at))
    labels.push(name.slice(at + 1, at + 1 + name.charCodeAt(at)));
  return Buffer.from(labels.join("."), "latin1").toString();
}

/** `owner` is the record's name or a pointer, or is empty if the caller prepends the name later. */
export function encodeRecord(owner: Bytes, type: number, ttlSeconds: number, data: Bytes): Bytes {
  // `join` produces a flat string. `+` would keep the parts separate, and every reply would have to walk them again.
  return [owner, u16(type), u16(CLASS.IN), u32(ttlSeconds), u16(data.length), data].join("");
}

export function addressType(address: Bytes): number {
  return address.length === IPV4_BYTES ? TYPE.A : TYPE.AAAA;
}

/** Encodes an IPv4 or IPv6 address, which must have passed `isIP`. */
export function encodeAddress(ip: string): Bytes {
  if (!ip.includes(":")) return String.fromCharCode(...ip.split(".").map(Number));
  // Drop a zone such as `%eth0`, and fill the gap at `::` with zero bytes.
  const [head = "", tail = ""] = ip.replace(/%.*$/, "").split("::");
  const before = encodeGroups(head);
  const after = encodeGroups(tail);
  return before.padEnd(16 - after.length, "\0") + after;
}

/** Encodes colon-separated IPv6 groups, of which the last may be an IPv4 address. */
function encodeGroups(groups: string): Bytes {
  const encode = (group: string): Bytes =>
    group.includes(".") ? encodeAddress(group) : u16(Number.parseInt(group, 16));
  return groups === "" ? "" : groups.split(":").map(encode).join("");
}
