/**
 * Writes and reads the compound fields of the binary messages (frames) with which agents replicate their database. A
 * list is encoded as its length, followed by its items. The bytes come from a peer, so every reader limits the lengths
 * that it accepts, and throws `MalformedError` beyond them. An origin is a database that writes, and a version is one
 * of its numbered transactions.
 */
import {
  type ByteReader,
  type ByteWriter,
  type Change,
  MalformedError,
  type NodeId,
  NODE_ID_LENGTH,
  ORIGIN_ID_LENGTH,
  readChange,
  readHeads,
  readHoldings,
  readRanges,
  VERSION_MAX,
  writeChange,
  writeHeads,
  writeHoldings,
  writeRanges,
} from "@patina/base";
import type { GossipConfig } from "./config.ts";
import type { Frame, OriginLink, OriginRanges, Report, SnapshotPiece, ProcessStart } from "./frame.ts";

const NAME_BYTES_MAX = 256;
const ADDRESS_BYTES_MAX = 256;
/** The most nodes in the question "Can you reach these nodes?". Only small, fully connected clusters ask it. */
const NODES_MAX = 1024;
export const CURSOR_BYTES_MAX = 2 << 20;
/** Far above the size limit of a transaction. The database validates the content of a change. */
const CHANGE_BYTES_MAX = 16 << 20;

export function writeHello(writer: ByteWriter, hello: Extract<Frame, { kind: "hello" }>): ByteWriter {
  const { protocol, cluster, node } = hello;
  return writer.varint(protocol.oldest).varint(protocol.newest).text(cluster.name).varint(cluster.generation).hex(node);
}

export function readHello(reader: ByteReader): Frame {
  const protocol = { oldest: reader.varint(), newest: reader.varint() };
  const cluster = { name: reader.text(NAME_BYTES_MAX), generation: reader.varint() };
  return { kind: "hello", protocol, cluster, node: reader.hex(NODE_ID_LENGTH) };
}

/**
 * A piece is one page of a snapshot of all rows, between the cursors `after` and `next`. It also lists the sender's
 * versions (`holdings`), and the later versions that may have overwritten their rows (`dependencies`).
 */
export function writePiece(writer: ByteWriter, piece: SnapshotPiece): ByteWriter {
  writeHoldings(writer, piece.holdings);
  writeHeads(writer, piece.dependencies);
  return writeChanges(writer, piece.changes).bytes(piece.after).bytes(piece.next);
}

export function readPiece(reader: ByteReader, config: GossipConfig): SnapshotPiece {
  const holdings = readHoldings(reader, config.originsMax, config.spansMax);
  const dependencies = readHeads(reader, config.originsMax);
  const changes = readChanges(reader);
  const after = reader.bytes(CURSOR_BYTES_MAX);
  return { holdings, dependencies, changes, after, next: reader.bytes(CURSOR_BYTES_MAX) };
}

/** A link is the hash of an origin's history up to one version. */
export function readLink(reader: ByteReader): OriginLink {
  const origin = reader.hex(ORIGIN_ID_LENGTH);
  const version = reader.varint();
  if (version < 1 || version > VERSION_MAX) throw new MalformedError(`version ${version} in a link`);
  return { origin, version, chain: reader.u64() };
}

/** Identifies one run of an agent's process. `boot` grows with each restart. */
export function writeStart(writer: ByteWriter, { boot, address }: ProcessStart): ByteWriter {
  return writer.varint(boot).text(address);
}

export function readStart(reader: ByteReader): ProcessStart {
  return { boot: reader.varint(), address: reader.text(ADDRESS_BYTES_MAX) };
}

export function writeNodes(writer: ByteWriter, nodes: readonly NodeId[]): ByteWriter {
  writer.varint(nodes.length);
  for (const node of nodes) writer.hex(node);
  return writer;
}

export function readNodes(reader: ByteReader): NodeId[] {
  return Array.from({ length: reader.count(NODES_MAX) }, () => reader.hex(NODE_ID_LENGTH));
}

// The bits of the flags byte that ends each frame in which a member reports its versions.
const REPLY = 1;
const DURABLE = 2;

export function reportFlags({ isReply, isDurable }: Report): number {
  return (isReply ? REPLY : 0) | (isDurable ? DURABLE : 0);
}

export function readReport(reader: ByteReader): Report {
  const flags = reader.u8();
  return { isReply: (flags & REPLY) !== 0, isDurable: (flags & DURABLE) !== 0 };
}

export function writeChanges(writer: ByteWriter, changes: readonly Change[]): ByteWriter {
  writer.varint(changes.length);
  for (const change of changes) writeChange(writer, change);
  return writer;
}

export function readChanges(reader: ByteReader): Change[] {
  const changes: Change[] = [];
  for (let left = reader.count(reader.remaining); left > 0; left--) changes.push(readChange(reader, CHANGE_BYTES_MAX));
  return changes;
}

export function writeOriginRanges(writer: ByteWriter, items: readonly OriginRanges[]): ByteWriter {
  writer.varint(items.length);
  for (const { origin, versions } of items) {
    writer.hex(origin);
    writeRanges(writer, versions);
  }
  return writer;
}

export function readOriginRanges(reader: ByteReader, config: GossipConfig): OriginRanges[] {
  const items: OriginRanges[] = [];
  for (let left = reader.count(config.originsMax); left > 0; left--) {
    items.push({ origin: reader.hex(ORIGIN_ID_LENGTH), versions: readRanges(reader, config.spansMax) });
  }
  return items;
}
