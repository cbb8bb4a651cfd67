/**
 * Encodes and decodes the frames that cluster members exchange on replication streams. A frame consists of a type byte
 * and a body. Agents of different releases must understand each other, so the bytes must match PROTOCOL.md.
 *
 * An origin is a database that writes, and a version is one of its numbered transactions. In a frame, `heads` gives one
 * version per origin, and `holdings` gives all the versions that a member has.
 *
 * `encodeFrame` and `readBody` mirror each other, with one case per kind. Fields have no tags, so `readBody` must read
 * them in the order in which they were written. The order of the properties in its object literals therefore matters.
 */
import {
  ByteReader,
  ByteWriter,
  MalformedError,
  ORIGIN_ID_LENGTH,
  readHeads,
  readHlc,
  readHoldings,
  unreachable,
  writeHeads,
  writeHoldings,
} from "@patina/base";
import type { GossipConfig } from "./config.ts";
import {
  CURSOR_BYTES_MAX,
  readChanges,
  readHello,
  readLink,
  readNodes,
  readOriginRanges,
  readPiece,
  readReport,
  readStart,
  reportFlags,
  writeChanges,
  writeHello,
  writeNodes,
  writeOriginRanges,
  writePiece,
  writeStart,
} from "./frame-fields.ts";
import { kindOfTypeByte, OPTIONAL_FROM, typeByteOfKind } from "./frame-type-byte.ts";
import type { Frame, UnknownFrame } from "./frame.ts";
import { readMarkFrame, writeMarkFrame } from "./mark-codec.ts";

// The lengths, in hex digits, of the hash of a member's versions and of the digest of its rows.
const HASH_HEX = 16;
const DIGEST_HEX = 64;
/** Sent instead of the digest while the sender's rows cannot be compared, for example if a change is in quarantine. */
export const NOT_COMPARABLE = "0".repeat(DIGEST_HEX);
/** The most entries in a `links` frame. The frame has one entry per origin that the receiver has written as. */
export const LINKS_MAX = 16;

/** A shared buffer, because allocating one for each frame would take a large part of the encoding time. */
const scratch = new ByteWriter(4096);

export function encodeFrame(frame: Frame): Uint8Array {
  const writer = scratch.reset().u8(typeByteOfKind(frame.kind));
  switch (frame.kind) {
    case "hello":
      return writeHello(writer, frame).done();
    case "changes":
      return writeChanges(writer, frame.changes).done();
    case "relay":
      // The receiver forwards the changes to the members whose node ids hash into the interval.
      // The interval's end is exclusive, and can be 2^32. It is sent minus one, so that it fits in 32 bits.
      return writeChanges(writer.u32(frame.interval.low).u32(frame.interval.high - 1), frame.changes).done();

    // Two members compare their versions: by a hash, in full, or only for the recently changed origins.
    // `reportFlags` packs two bits: whether the frame is a reply, and whether the reported versions are safely on disk.
    case "sum":
      return writer.hex(frame.holdingsHash).hex(frame.digest).u8(reportFlags(frame)).done();
    case "holdings":
      writeHoldings(writer, frame.holdings);
      return writer.u8(reportFlags(frame)).done();
    case "recent": // `restHash` covers all the origins that are not listed.
      writeHoldings(writer, frame.holdings);
      return writer.hex(frame.restHash).u8(reportFlags(frame)).done();
    case "holdings-want": // Asks for the full list, after `restHash` has failed to match.
      return writer.u8(reportFlags(frame)).done();

    // A member requests the versions that it lacks. `repairing` begins the response, and `repaired` ends it.
    case "want":
      return writeOriginRanges(writer, frame.wants).done();
    case "empty": // Requested versions whose rows have all been overwritten.
      return writeOriginRanges(writer, frame.empties).done();
    case "repairing": // `dependencies` are later versions that may have overwritten the requested rows.
      writeHeads(writer, frame.dependencies);
      return writer.done();
    case "repaired":
      return writer.u8(frame.isComplete ? 1 : 0).done();

    // A member describes its history. A deleted row leaves a tombstone, which the member eventually purges. If the
    // member then lacks a row, `settled`, `forgotten` and `horizon` tell a peer whether the row was deleted or never
    // arrived.
    case "heads": // The sender's latest versions.
    case "settled": // The versions that the sender had received when it purged.
      writeHeads(writer, frame.heads);
      return writer.done();
    case "forgotten": // The versions whose tombstones the sender has purged.
      writeHeads(writer, frame.heads);
      // `copy` is unused, but part of protocol 3. One byte says whether it follows.
      return frame.copy === undefined ? writer.u8(0).done() : writer.u8(1).hex(frame.copy).done();
    case "horizon": // The latest timestamp of a purged tombstone. `applied` is unused and empty.
      writeHeads(writer.u64(frame.stamp), frame.applied);
      return writer.done();
    case "links": // Running hashes (`chain`) of the receiver's writes, which the receiver compares with its own.
      writer.varint(frame.links.length);
      for (const { origin, version, chain } of frame.links) writer.hex(origin).varint(version).u64(chain);
      return writer.done();

    // If two members' rows differ, one member fetches a snapshot of the other member's rows in pieces.
    case "differs": // Asks the receiver to start fetching.
      return writer.done();
    case "piece-want": // `previous` is the number of the last merged piece, and `after` is the cursor to continue from.
      return writer.varint(frame.previous).bytes(frame.after).done();
    case "piece":
      return writePiece(writer.varint(frame.number).varint(frame.previous), frame).done();

    // Members check which processes are running, and who can reach them.
    case "start": // Identifies the sender's process.
      return writeStart(writer, frame).done();
    case "outlived": // A newer process has the receiver's node id. If `isThere`, the sender is connected to it.
      return writeStart(writer, frame).u8(Number(frame.isThere)).done();
    case "reach-want": // Asks whether the receiver has streams to these nodes.
      return writeNodes(writer, frame.nodes).done();
    case "reach":
      return writeNodes(writeNodes(writer, frame.reached), frame.unreached).done();

    // A mark, such as "my latest version is 42", lets the receiver measure its lag. `lapses` lists expired leases.
    case "mark-want":
    case "mark":
    case "lapses":
      return writeMarkFrame(writer, frame).done();
    default:
      return unreachable(frame);
  }
}

/** The cursor before the first piece of a snapshot and after the last. */
export const NO_CURSOR = new Uint8Array();

export function isSameCursor(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, at) => byte === b[at]);
}

/** The kind of an encoded frame, read from its first byte. Undefined for an unknown type. */
export function frameKind(bytes: Uint8Array): Frame["kind"] | undefined {
  const type = bytes[0];
  return type === undefined ? undefined : kindOfTypeByte(type);
}

/** Throws `MalformedError`, and nothing else, if the bytes are not a frame. */
export function decodeFrame(bytes: Uint8Array, config: GossipConfig): Frame | UnknownFrame {
  const reader = new ByteReader(bytes);
  const type = reader.u8();
  const kind = kindOfTypeByte(type);
  // A newer release may send optional frames that this release does not know. Any other unknown type is an error.
  if (type >= OPTIONAL_FROM && kind === undefined) return { kind: "unknown" };
  const frame = readBody(kind, reader, config);
  if (!reader.isAtEnd) throw new MalformedError(`bytes after a ${frame.kind} frame`);
  return frame;
}

function readBody(kind: Frame["kind"] | undefined, reader: ByteReader, config: GossipConfig): Frame {
  switch (kind) {
    case "hello":
      return readHello(reader);
    case "changes":
      return { kind, changes: readChanges(reader) };
    case "relay":
      return { kind, interval: { low: reader.u32(), high: reader.u32() + 1 }, changes: readChanges(reader) };
    case "differs":
      return { kind };
    case "heads":
    case "settled":
      return { kind, heads: readHeads(reader, config.originsMax) };
    case "forgotten": {
      const heads = readHeads(reader, config.originsMax);
      return { kind, heads, copy: reader.u8() === 1 ? reader.hex(ORIGIN_ID_LENGTH) : undefined };
    }
    case "horizon":
      return { kind, stamp: readHlc(reader), applied: readHeads(reader, config.originsMax) };
    case "links":
      return { kind, links: Array.from({ length: reader.count(LINKS_MAX) }, () => readLink(reader)) };
    case "piece-want":
      return { kind, previous: reader.varint(), after: reader.bytes(CURSOR_BYTES_MAX) };
    case "piece":
      return { kind, number: reader.varint(), previous: reader.varint(), ...readPiece(reader, config) };
    case "recent": {
      const holdings = readHoldings(reader, config.originsMax, config.spansMax);
      return { kind, holdings, restHash: reader.hex(HASH_HEX), ...readReport(reader) };
    }
    case "holdings-want":
      return { kind, ...readReport(reader) };
    case "sum":
      return { kind, holdingsHash: reader.hex(HASH_HEX), digest: reader.hex(DIGEST_HEX), ...readReport(reader) };
    case "holdings":
      return { kind, holdings: readHoldings(reader, config.originsMax, config.spansMax), ...readReport(reader) };
    case "want":
      return { kind, wants: readOriginRanges(reader, config) };
    case "empty":
      return { kind, empties: readOriginRanges(reader, config) };
    case "repairing":
      return { kind, dependencies: readHeads(reader, config.originsMax) };
    case "repaired":
      return { kind, isComplete: reader.u8() === 1 };
    case "start":
      return { kind, ...readStart(reader) };
    case "outlived":
      return { kind, ...readStart(reader), isThere: reader.u8() === 1 };
    case "reach-want":
      return { kind, nodes: readNodes(reader) };
    case "reach":
      return { kind, reached: readNodes(reader), unreached: readNodes(reader) };
    case "mark-want":
    case "mark":
    case "lapses":
      return readMarkFrame(kind, reader);
    case undefined:
      throw new MalformedError("unknown frame type");
    default:
      return unreachable(kind);
  }
}
