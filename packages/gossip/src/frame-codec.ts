/**
 * Encodes and decodes the frames that members exchange on replication streams; `frame.ts` explains what each means. A
 * frame consists of a type byte and a body. PROTOCOL.md specifies the format, and tests pin the exact bytes, because
 * agents of different releases must understand each other.
 */
import {
  ByteReader,
  ByteWriter,
  type Change,
  MalformedError,
  type NodeId,
  NODE_ID_LENGTH,
  ORIGIN_ID_LENGTH,
  readChange,
  readHeads,
  readHlc,
  readHoldings,
  readRanges,
  unreachable,
  VERSION_MAX,
  writeChange,
  writeHeads,
  writeHoldings,
  writeRanges,
} from "@patina/base";
import type { GossipConfig } from "./config.js";
import type { Frame, OriginLink, OriginRanges, Report, SnapshotPiece, ProcessStart, UnknownFrame } from "./frame.js";
import { readMarkFrame, writeMarkFrame } from "./mark-codec.js";

/** The frames that every member must understand. A frame's type byte is its index in this list. */
const KINDS = [
  "hello",
  "changes",
  "sum",
  "holdings",
  "want",
  "empty",
  "repaired",
  "repairing",
  "relay",
  "heads",
  undefined, // The types 10 and 11 belonged to protocol 1, and must not be reused.
  undefined,
  "recent",
  "holdings-want",
  "piece-want",
  "piece",
] as const;
/** The frames that a release may ignore. A frame's type byte is `OPTIONAL_FROM` plus its index in this list. */
const OPTIONAL_KINDS = [
  "start",
  "outlived",
  "reach-want",
  "reach",
  "forgotten",
  "horizon",
  "links",
  "settled",
  "differs",
  "mark-want",
  "mark",
  "lapses",
] as const;
const OPTIONAL_FROM = 128;

const HASH_HEX = 16;
const DIGEST_HEX = 64;
/** Sent instead of the digest while the sender's rows cannot be compared, for example if a change is in quarantine. */
export const NOT_COMPARABLE = "0".repeat(DIGEST_HEX);
const NAME_BYTES_MAX = 256;
const ADDRESS_BYTES_MAX = 256;
/**
 * The maximum number of nodes in a `reach-want`. Only clusters that are small enough for a full mesh send that frame.
 */
const NODES_MAX = 1024;
const CURSOR_BYTES_MAX = 2 << 20;
/** The maximum number of entries in a `links` frame, which has one for each database that the receiver has had. */
export const LINKS_MAX = 16;
/** Far above the size limit of a transaction. The database validates the content of a change. */
const CHANGE_BYTES_MAX = 16 << 20;

/** A shared buffer, because allocating one for each frame would take a large part of the encoding time. */
const scratch = new ByteWriter(4096);

export function encodeFrame(frame: Frame): Uint8Array {
  const writer = scratch.reset().u8(typeOf(frame.kind));
  switch (frame.kind) {
    case "hello":
      return writeHello(writer, frame).done();
    case "changes":
      return writeChanges(writer, frame.changes).done();
    case "relay":
      // The interval's end is exclusive, and can be 2^32. It is sent minus one, so that it fits in 32 bits.
      return writeChanges(writer.u32(frame.interval.low).u32(frame.interval.high - 1), frame.changes).done();
    case "sum":
      return writer.hex(frame.holdingsHash).hex(frame.digest).u8(flagsOf(frame)).done();
    case "holdings":
      writeHoldings(writer, frame.holdings);
      return writer.u8(flagsOf(frame)).done();
    case "recent":
      writeHoldings(writer, frame.holdings);
      return writer.hex(frame.restHash).u8(flagsOf(frame)).done();
    case "holdings-want":
      return writer.u8(flagsOf(frame)).done();
    case "want":
      return writeOriginRanges(writer, frame.wants).done();
    case "empty":
      return writeOriginRanges(writer, frame.empties).done();
    case "repairing":
      writeHeads(writer, frame.dependencies);
      return writer.done();
    case "differs":
      return writer.done();
    case "heads":
    case "settled":
      writeHeads(writer, frame.heads);
      return writer.done();
    case "forgotten":
      writeHeads(writer, frame.heads);
      return frame.copy === undefined ? writer.u8(0).done() : writer.u8(1).hex(frame.copy).done();
    case "horizon":
      writeHeads(writer.u64(frame.stamp), frame.applied);
      return writer.done();
    case "links":
      writer.varint(frame.links.length);
      for (const { origin, version, chain } of frame.links) writer.hex(origin).varint(version).u64(chain);
      return writer.done();
    case "piece-want":
      return writer.varint(frame.previous).bytes(frame.after).done();
    case "piece":
      return writePiece(writer.varint(frame.number).varint(frame.previous), frame).done();
    case "repaired":
      return writer.u8(frame.isComplete ? 1 : 0).done();
    case "start":
      return writeStart(writer, frame).done();
    case "outlived":
      return writeStart(writer, frame).u8(Number(frame.isThere)).done();
    case "reach-want":
      return writeNodes(writer, frame.nodes).done();
    case "reach":
      return writeNodes(writeNodes(writer, frame.reached), frame.unreached).done();
    case "mark-want":
    case "mark":
    case "lapses":
      return writeMarkFrame(writer, frame).done();
    default:
      return unreachable(frame);
  }
}

function typeOf(kind: Frame["kind"]): number {
  const optional = (OPTIONAL_KINDS as readonly string[]).indexOf(kind);
  return optional >= 0 ? OPTIONAL_FROM + optional : (KINDS as readonly string[]).indexOf(kind);
}

function kindOf(type: number): Frame["kind"] | undefined {
  return type >= OPTIONAL_FROM ? OPTIONAL_KINDS[type - OPTIONAL_FROM] : KINDS[type];
}

/** The cursor before the first piece of a snapshot and after the last. */
export const NO_CURSOR = new Uint8Array();

export function isSameCursor(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, at) => byte === b[at]);
}

/** The kind of an encoded frame, read from its first byte. Undefined for an unknown type. */
export function frameKind(bytes: Uint8Array): Frame["kind"] | undefined {
  return kindOf(bytes[0] ?? -1);
}

/** Throws `MalformedError`, and nothing else, if the bytes are not a frame. */
export function decodeFrame(bytes: Uint8Array, config: GossipConfig): Frame | UnknownFrame {
  const reader = new ByteReader(bytes);
  const type = reader.u8();
  const kind = kindOf(type);
  if (type >= OPTIONAL_FROM && kind === undefined) return { kind: "unknown" };
  const frame = readBody(kind, reader, config);
  if (!reader.isAtEnd) throw new MalformedError(`bytes after a ${frame.kind} frame`);
  return frame;
}

function readBody(kind: Frame["kind"] | undefined, reader: ByteReader, config: GossipConfig): Frame {
  switch (kind) {
    case "hello": {
      const protocol = { oldest: reader.varint(), newest: reader.varint() };
      const name = reader.text(NAME_BYTES_MAX);
      return { kind, protocol, cluster: { name, generation: reader.varint() }, node: reader.hex(NODE_ID_LENGTH) };
    }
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

function writeHello(writer: ByteWriter, { protocol, cluster, node }: Extract<Frame, { kind: "hello" }>): ByteWriter {
  return writer.varint(protocol.oldest).varint(protocol.newest).text(cluster.name).varint(cluster.generation).hex(node);
}

function writePiece(writer: ByteWriter, piece: SnapshotPiece): ByteWriter {
  writeHoldings(writer, piece.holdings);
  writeHeads(writer, piece.dependencies);
  return writeChanges(writer, piece.changes).bytes(piece.after).bytes(piece.next);
}

function readPiece(reader: ByteReader, config: GossipConfig): SnapshotPiece {
  const holdings = readHoldings(reader, config.originsMax, config.spansMax);
  const dependencies = readHeads(reader, config.originsMax);
  const changes = readChanges(reader);
  const after = reader.bytes(CURSOR_BYTES_MAX);
  return { holdings, dependencies, changes, after, next: reader.bytes(CURSOR_BYTES_MAX) };
}

function readLink(reader: ByteReader): OriginLink {
  const origin = reader.hex(ORIGIN_ID_LENGTH);
  const version = reader.varint();
  if (version < 1 || version > VERSION_MAX) throw new MalformedError(`version ${version} in a link`);
  return { origin, version, chain: reader.u64() };
}

function writeStart(writer: ByteWriter, { boot, address }: ProcessStart): ByteWriter {
  return writer.varint(boot).text(address);
}

function readStart(reader: ByteReader): ProcessStart {
  return { boot: reader.varint(), address: reader.text(ADDRESS_BYTES_MAX) };
}

function writeNodes(writer: ByteWriter, nodes: readonly NodeId[]): ByteWriter {
  writer.varint(nodes.length);
  for (const node of nodes) writer.hex(node);
  return writer;
}

function readNodes(reader: ByteReader): NodeId[] {
  return Array.from({ length: reader.count(NODES_MAX) }, () => reader.hex(NODE_ID_LENGTH));
}

const REPLY = 1;
const DURABLE = 2;

function flagsOf({ isReply, isDurable }: Report): number {
  return (isReply ? REPLY : 0) | (isDurable ? DURABLE : 0);
}

function readReport(reader: ByteReader): Report {
  const flags = reader.u8();
  return { isReply: (flags & REPLY) !== 0, isDurable: (flags & DURABLE) !== 0 };
}

function writeChanges(writer: ByteWriter, changes: readonly Change[]): ByteWriter {
  writer.varint(changes.length);
  for (const change of changes) writeChange(writer, change);
  return writer;
}

function readChanges(reader: ByteReader): Change[] {
  const changes: Change[] = [];
  for (let left = reader.count(reader.remaining); left > 0; left--) changes.push(readChange(reader, CHANGE_BYTES_MAX));
  return changes;
}

function writeOriginRanges(writer: ByteWriter, items: readonly OriginRanges[]): ByteWriter {
  writer.varint(items.length);
  for (const { origin, versions } of items) {
    writer.hex(origin);
    writeRanges(writer, versions);
  }
  return writer;
}

function readOriginRanges(reader: ByteReader, config: GossipConfig): OriginRanges[] {
  const items: OriginRanges[] = [];
  for (let left = reader.count(config.originsMax); left > 0; left--) {
    items.push({ origin: reader.hex(ORIGIN_ID_LENGTH), versions: readRanges(reader, config.spansMax) });
  }
  return items;
}
