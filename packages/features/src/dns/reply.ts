/**
 * Assembles a DNS response message from records that are already encoded, by adding the header, the question and the
 * EDNS record. It also calculates how many bytes a response has for records, which depends on the transport and on the
 * datagram size that the client accepts. Encoded data (`Bytes`) is a string with one character per byte.
 */
import type { Query } from "./query.js";
import { type Bytes, HEADER_BYTES, TYPE, u16, u32 } from "./wire.js";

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
}

/** The largest message over plain UDP, over UDP with EDNS, and over TCP. */
const PLAIN_BYTES = 512;
const EDNS_BYTES_MAX = 1232;
const STREAM_BYTES = 65_535;
/** The type and the class, which follow the name in a question. */
const QUESTION_TAIL_BYTES = 4;
// The flags in the header's second 16-bit word.
const IS_REPLY = 0x8000;
const OPCODE_MASK = 0x7800;
const AUTHORITATIVE = 0x400;
const TRUNCATED = 0x200;
const RECURSION_DESIRED = 0x100;
const CODE_MASK = 0xf;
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
  const { code, answers = NONE, authority, additionals = NONE } = reply;
  const hasOpt = query.edns !== undefined;
  let body = query.name + u16(query.type) + u16(query.class);
  for (const answer of answers) body += answer;
  body += authority ?? "";
  for (const additional of additionals) body += additional;
  if (hasOpt) body += code === CODE.BADVERS ? optRecord(code) : USUAL_OPT;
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
function optRecord(code: Code): Bytes {
  const rootName = "\0";
  const upperCodeBits = code >> 4;
  const codeVersionAndFlags = u32(upperCodeBits << 24); // The code fills the first byte, and the rest is 0.
  const optionsLength = u16(0);
  return [rootName, u16(TYPE.OPT), u16(EDNS_BYTES_MAX), codeVersionAndFlags, optionsLength].join("");
}
