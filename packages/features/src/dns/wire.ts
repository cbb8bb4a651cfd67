/**
 * The DNS wire format (RFC 1035; SRV: RFC 2782; EDNS: RFC 6891). This file encodes names, addresses and records, parses
 * queries, and assembles replies from records that are already encoded.
 *
 * Decoding and encoding each message with a library such as `dns-packet` would take most of a reply's time.
 */

/**
 * Binary data as a string with one character per byte. Short strings take far less memory than buffers, and are faster
 * to join and compare.
 */
export type Bytes = string;

export const TYPE = { A: 1, NS: 2, SOA: 6, AAAA: 28, SRV: 33, OPT: 41, ANY: 255 } as const;
export const CLASS = { IN: 1, ANY: 255 } as const;
export const HEADER_BYTES = 12;
const LABEL_BYTES_MAX = 63;
const NAME_BYTES_MAX = 255;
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

// Parsing a query. This runs for every message, so it extracts only the fields that a reply needs.

export interface Query {
  readonly id: number;
  readonly wantsRecursion: boolean;
  /** The name exactly as it was sent. Some resolvers randomise its case, and accept only a reply that matches it. */
  readonly name: Bytes;
  readonly lowerName: Bytes;
  readonly type: number;
  readonly class: number;
  /** The client's EDNS settings, or undefined if the query has no OPT record. */
  readonly edns: { readonly version: number; readonly datagramBytes: number } | undefined;
}

/** The largest accepted message. A real query contains little more than one name. */
export const MESSAGE_BYTES_MAX = 4096;
/** The byte offsets of the header's four record counts. */
const [QUESTIONS_AT, ANSWERS_AT, AUTHORITIES_AT, ADDITIONALS_AT] = [4, 6, 8, 10];
/** The size of the type and the class that follow a question's name. */
const QUESTION_TAIL_BYTES = 4;
/** The size of a record's fixed fields: type, class, time to live and, in the last two bytes, the data's length. */
const RECORD_HEAD_BYTES = 10;
/** Among those fields, an OPT record has the datagram size as its class, and the version in its TTL's second byte. */
const OPT_DATAGRAM_BYTES_AT = 2;
const OPT_VERSION_AT = 5;
const DATA_LENGTH_AT = 8;
/** A length byte of this value or more starts a two-byte compression pointer. */
const POINTER_FROM = 0xc0;
const CAPITAL_A = 0x41;
const CAPITAL_Z = 0x5a;
const TO_LOWER = 0x20;

/** The scratch buffer that `inLowerCase` reuses for every query. */
const lowered = Buffer.alloc(NAME_BYTES_MAX);

/** Returns undefined unless the message is well formed and has exactly one question. Its header must be complete. */
export function readQuery(message: Buffer): Query | undefined {
  if (message.readUInt16BE(QUESTIONS_AT) !== 1) return undefined;
  const nameEnd = endOfLabels(message, HEADER_BYTES) + 1;
  // Nothing precedes the question, so its name cannot end in a pointer.
  if (message[nameEnd - 1] !== 0 || nameEnd - HEADER_BYTES > NAME_BYTES_MAX) return undefined;
  let at = nameEnd + QUESTION_TAIL_BYTES;
  let edns: Query["edns"];
  const recordCount =
    message.readUInt16BE(ANSWERS_AT) + message.readUInt16BE(AUTHORITIES_AT) + message.readUInt16BE(ADDITIONALS_AT);
  for (let n = 0; n < recordCount; n++) {
    // Skip the record's name, which must end in either a zero byte or a two-byte pointer.
    const terminatorAt = endOfLabels(message, at);
    const terminator = message[terminatorAt] ?? 0;
    const endsInPointer = terminator >= POINTER_FROM;
    if (terminator !== 0 && !endsInPointer) return undefined;
    const fieldsAt = terminatorAt + (endsInPointer ? 2 : 1);
    const dataAt = fieldsAt + RECORD_HEAD_BYTES;
    if (dataAt > message.length) return undefined;
    if (message.readUInt16BE(fieldsAt) === TYPE.OPT) {
      if (edns !== undefined) return undefined; // Only one OPT record is allowed.
      edns = {
        version: message.readUInt8(fieldsAt + OPT_VERSION_AT),
        datagramBytes: message.readUInt16BE(fieldsAt + OPT_DATAGRAM_BYTES_AT),
      };
    }
    at = dataAt + message.readUInt16BE(fieldsAt + DATA_LENGTH_AT);
  }
  if (at > message.length) return undefined;
  const name = message.toString("latin1", HEADER_BYTES, nameEnd);
  return {
    id: message.readUInt16BE(0),
    wantsRecursion: (message.readUInt8(2) & 1) === 1,
    name,
    lowerName: inLowerCase(message, nameEnd) ?? name,
    type: message.readUInt16BE(nameEnd),
    class: message.readUInt16BE(nameEnd + 2),
    edns,
  };
}

/** Returns the offset of the first byte that does not start a label. The offset may lie beyond the message. */
function endOfLabels(message: Buffer, start: number): number {
  let at = start;
  for (let length = message[at] ?? 0; length > 0 && length <= LABEL_BYTES_MAX; length = message[at] ?? 0)
    at += 1 + length;
  return at;
}

/**
 * Returns undefined if the name has no capitals. Length bytes are at most 63, so they are never mistaken for capitals.
 */
function inLowerCase(message: Buffer, nameEnd: number): Bytes | undefined {
  let hasCapitals = false;
  for (let at = HEADER_BYTES; at < nameEnd; at++) {
    const byte = message[at] ?? 0;
    const isCapital = byte >= CAPITAL_A && byte <= CAPITAL_Z;
    hasCapitals ||= isCapital;
    lowered[at - HEADER_BYTES] = isCapital ? byte + TO_LOWER : byte;
  }
  return hasCapitals ? lowered.toString("latin1", 0, nameEnd - HEADER_BYTES) : undefined;
}

// Assembling a reply.

export const CODE = { NOERROR: 0, FORMERR: 1, SERVFAIL: 2, NXDOMAIN: 3, NOTIMP: 4, REFUSED: 5, BADVERS: 16 } as const;
export type Code = (typeof CODE)[keyof typeof CODE];

export type Transport = "datagram" | "stream";

export interface Reply {
  readonly code: Code;
  readonly answers?: readonly Bytes[];
  /**
   * The SOA record that tells resolvers how long to cache a negative response (RFC 2308). Without it, they ask every
   * time.
   */
  readonly authority?: Bytes;
  readonly additionals?: readonly Bytes[];
  /**
   * Set if some records did not fit. Some clients, such as HAProxy, use the reply as it is and never retry over TCP.
   */
  readonly isTruncated?: boolean;
  /** Set if the name is outside the server's domain, so that the reply is not marked as authoritative. */
  readonly isForeign?: boolean;
  /** A short ASCII text that clients with EDNS get as an Extended DNS Error (RFC 8914). */
  readonly reason?: string | undefined;
}

/** The largest message over plain UDP, over UDP with EDNS, and over TCP. */
const PLAIN_BYTES = 512;
const EDNS_BYTES_MAX = 1232;
const STREAM_BYTES = 65_535;
// The flags in the header's second 16-bit word.
const IS_REPLY = 0x8000;
const OPCODE_MASK = 0x7800;
const AUTHORITATIVE = 0x400;
const TRUNCATED = 0x200;
const RECURSION_DESIRED = 0x100;
const CODE_MASK = 0xf;
/** The EDNS option for an Extended DNS Error, and the error code that leaves the explanation to its text. */
const [EXTENDED_ERROR_OPTION, OTHER_ERROR] = [15, 0];
const NONE: readonly Bytes[] = [];
/** The EDNS record for every code but BADVERS, which alone does not fit into the header's four bits. */
const USUAL_OPT = optRecord(CODE.NOERROR);

/** Returns the byte offset of the first answer record. */
export function answersAt({ name }: Query): number {
  return HEADER_BYTES + name.length + QUESTION_TAIL_BYTES;
}

/** Returns the number of bytes available for records in the reply. */
export function roomFor(query: Query, transport: Transport): number {
  const { edns } = query;
  const datagramBytes = Math.min(EDNS_BYTES_MAX, Math.max(PLAIN_BYTES, edns?.datagramBytes ?? 0));
  const optBytes = edns === undefined ? 0 : USUAL_OPT.length;
  return (transport === "stream" ? STREAM_BYTES : datagramBytes) - answersAt(query) - optBytes;
}

/** Returns the longest prefix of `items` that fits into `room` bytes. */
export function prefixThatFits<T>(items: readonly T[], room: number, bytesOf: (item: T) => number): readonly T[] {
  let bytesLeft = room;
  const firstExcessAt = items.findIndex((item) => {
    bytesLeft -= bytesOf(item);
    return bytesLeft < 0;
  });
  return firstExcessAt < 0 ? items : items.slice(0, firstExcessAt);
}

export function encodeReply(query: Query, reply: Reply): Buffer {
  const { code, answers = NONE, authority, additionals = NONE, reason } = reply;
  const hasOpt = query.edns !== undefined;
  let body = query.name + u16(query.type) + u16(query.class);
  for (const answer of answers) body += answer;
  body += authority ?? "";
  for (const additional of additionals) body += additional;
  if (hasOpt) body += code === CODE.BADVERS || reason !== undefined ? optRecord(code, reason) : USUAL_OPT;
  const flags =
    (reply.isForeign === true ? 0 : AUTHORITATIVE) |
    (reply.isTruncated === true ? TRUNCATED : 0) |
    (query.wantsRecursion ? RECURSION_DESIRED : 0);
  const message = Buffer.allocUnsafe(HEADER_BYTES + body.length);
  // The header has the id, the flags with the code's lower four bits, and the numbers of questions, answers, authority
  // records and additional records.
  message.writeUInt16BE(query.id, 0);
  message.writeUInt16BE(IS_REPLY | flags | (code & CODE_MASK), 2);
  message.writeUInt16BE(1, 4);
  message.writeUInt16BE(answers.length, 6);
  message.writeUInt16BE(authority === undefined ? 0 : 1, 8);
  message.writeUInt16BE(additionals.length + (hasOpt ? 1 : 0), 10);
  message.write(body, HEADER_BYTES, "latin1");
  return message;
}

/** For a message that was not understood. The reply echoes the id, the opcode and the RD flag. */
export function encodeHeaderOnlyReply(request: Buffer, code: Code): Buffer {
  const message = Buffer.alloc(HEADER_BYTES);
  message.writeUInt16BE(request.readUInt16BE(0), 0);
  message.writeUInt16BE(IS_REPLY | (request.readUInt16BE(2) & (OPCODE_MASK | RECURSION_DESIRED)) | code, 2);
  return message;
}

/** Builds the OPT record that a query with EDNS must get back (RFC 6891, 6.1.1). It carries the code's upper bits. */
function optRecord(code: Code, reason?: string): Bytes {
  const rootName = "\0";
  const upperCodeBits = code >> 4;
  const codeVersionAndFlags = u32(upperCodeBits << 24); // The code fills the first byte, and the rest is 0.
  const error = u16(OTHER_ERROR) + (reason ?? "");
  const options = reason === undefined ? "" : u16(EXTENDED_ERROR_OPTION) + u16(error.length) + error;
  return [rootName, u16(TYPE.OPT), u16(EDNS_BYTES_MAX), codeVersionAndFlags, u16(options.length), options].join("");
}
