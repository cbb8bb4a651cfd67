/** Names, addresses and records in the form in which they are sent (RFC 1035, 3 and 4.1.4; SRV: RFC 2782). */

/** One character for each byte. Short strings take far less memory than buffers, and are joined and compared faster. */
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

/** Stands for the name at this place of the message. */
export function pointerTo(offset: number): Bytes {
  return u16(POINTER | offset);
}

export const QUESTION_NAME = pointerTo(HEADER_BYTES);

/** Undefined if the DNS cannot have this name. */
export function encodeName(name: string): Bytes | undefined {
  const labels = Buffer.from(name).toString("latin1").replace(/\.$/, "").split(".");
  if (labels.some(({ length }) => length === 0 || length > LABEL_BYTES_MAX)) return undefined;
  const encoded = [...labels.map((label) => String.fromCharCode(label.length) + label), "\0"].join("");
  return encoded.length > NAME_BYTES_MAX ? undefined : encoded;
}

/** `name` is well formed and has no pointer. The result has no final dot. */
export function decodeName(name: Bytes): string {
  const labels: Bytes[] = [];
  for (let at = 0; name.charCodeAt(at) > 0; at += 1 + name.charCodeAt(at))
    labels.push(name.slice(at + 1, at + 1 + name.charCodeAt(at)));
  return Buffer.from(labels.join("."), "latin1").toString();
}

/** `owner` is a name or a pointer. It is empty for a record whose owner is put before it later. */
export function record(owner: Bytes, type: number, ttlSeconds: number, data: Bytes): Bytes {
  // `join` makes one piece. With `+`, every reply would have to collect the parts again.
  return [owner, u16(type), u16(CLASS.IN), u32(ttlSeconds), u16(data.length), data].join("");
}

export function addressType(address: Bytes): number {
  return address.length === IPV4_BYTES ? TYPE.A : TYPE.AAAA;
}

/** `ip` was accepted by `isIP`. */
export function encodeAddress(ip: string): Bytes {
  if (!ip.includes(":")) return String.fromCharCode(...ip.split(".").map(Number));
  const [head = "", tail = ""] = ip.replace(/%.*$/, "").split("::");
  const [before, after] = [encodeGroups(head), encodeGroups(tail)];
  return before.padEnd(16 - after.length, "\0") + after;
}

/** Groups of hexadecimal digits, perhaps with an IPv4 address at the end. */
function encodeGroups(groups: string): Bytes {
  const encode = (group: string): Bytes =>
    group.includes(".") ? encodeAddress(group) : u16(Number.parseInt(group, 16));
  return groups === "" ? "" : groups.split(":").map(encode).join("");
}
