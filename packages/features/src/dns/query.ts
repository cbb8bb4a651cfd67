/**
 * Parses an incoming DNS query (RFC 1035, 4.1) and its optional EDNS record (RFC 6891). The DNS server calls this for
 * every message, so it extracts only the fields that a reply needs, and skips the rest.
 */
import { type Bytes, HEADER_BYTES, LABEL_BYTES_MAX, NAME_BYTES_MAX, TYPE } from "./wire.js";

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
