/**
 * Frames that members exchange on a stream: a type byte and a body. The transport keeps frame boundaries. Types from
 * 128 on are optional: a member ignores those it does not know, so newer releases can add some. PROTOCOL.md defines all
 * terms and limits.
 *
 *   hello ──►           greeting: cluster, generation and node. Nothing is read before it
 *   ◄── hello
 *   start ──►           after each hello: start number and address of the sender's process
 *   links ──►           after each greeting: hash chain of the receiver's versions, as the sender knows it
 *
 *   changes ──►         pushed changes, or the answer to a want
 *   relay ──►           pushed changes, to be forwarded to the members within an interval of the hash space
 *   heads ──►           the latest version of each origin that the sender holds
 *
 *   sum ──►             a round of anti-entropy: hash of the sender's version vector, and digest of its rows
 *   ◄── sum             if the hashes are equal: the digests must be equal, too
 *   ◄── holdings        otherwise: the whole version vector
 *   want ──►            requests versions
 *   ◄── repairing       the following rows may depend on versions up to these
 *   ◄── changes, empty, repaired
 *   holdings ──►        so that the peer can request what it lacks
 *
 *   snapshot-want ──►   requests a piece of all rows, to merge them
 *   ◄── snapshot
 *   differs ──►         asks the receiver to merge the sender's rows, which its versions do not explain
 *
 *   ◄── horizon         before an answer: the latest timestamp of a deletion that the sender has forgotten
 *   ◄── forgotten       before an answer: the versions whose deletions the sender has forgotten
 *   ◄── settled         before a piece: the versions that these deletions may have removed rows of
 *
 *   ◄── outlived        a later process runs with the receiver's node id: its frames are no longer read
 *   reach-want ──►      asks whether the receiver has streams to these nodes
 *   ◄── reach
 */
import {
  ByteReader,
  ByteWriter,
  type Change,
  type ClusterId,
  type Heads,
  type Hlc,
  type Holdings,
  MalformedError,
  type NodeId,
  NODE_ID_LENGTH,
  type OriginId,
  ORIGIN_ID_LENGTH,
  type Ranges,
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
import type { Interval } from "./groups.js";
import type { ProtocolRange } from "./protocol-range.js";

/** Versions of an origin: requested, or known to be empty. */
export interface OriginRanges {
  readonly origin: OriginId;
  readonly versions: Ranges;
}

/** The value of an origin's hash chain at one version. */
export interface OriginLink {
  readonly origin: OriginId;
  readonly version: number;
  readonly chain: bigint;
}

/** Flags of a member's report of what it holds. */
interface Report {
  readonly isReply: boolean;
  /**
   * The reported versions are on disk and survive a power loss. Only then may others forget tombstones because of them.
   */
  readonly isDurable: boolean;
}

/** One start of a node's process. The start with the greater boot number counts. */
export interface Start {
  readonly boot: number;
  /** The address at which the process can be reached. */
  readonly address: string;
}

/** A part of a member's rows. */
export interface SnapshotPiece {
  /** The requested start cursor. It tells a late answer from the expected one. */
  readonly after: Uint8Array;
  /** The versions that the sender holds and has applied right now. */
  readonly holdings: Holdings;
  readonly dependencies: Heads;
  /** Rows grouped by the version that wrote them. Other rows of the same version may be in another piece. */
  readonly changes: readonly Change[];
  /** The cursor for requesting the next piece; empty after the last one. */
  readonly next: Uint8Array;
}

export type Frame =
  | { readonly kind: "hello"; readonly protocol: ProtocolRange; readonly cluster: ClusterId; readonly node: NodeId }
  | { readonly kind: "changes"; readonly changes: readonly Change[] }
  | ({ readonly kind: "sum"; readonly holdingsHash: string; readonly digest: string } & Report)
  | ({ readonly kind: "holdings"; readonly holdings: Holdings } & Report)
  | { readonly kind: "want"; readonly wants: readonly OriginRanges[] }
  | { readonly kind: "empty"; readonly empties: readonly OriginRanges[] }
  | { readonly kind: "repaired"; readonly isComplete: boolean }
  | { readonly kind: "repairing"; readonly dependencies: Heads }
  | { readonly kind: "relay"; readonly interval: Interval; readonly changes: readonly Change[] }
  | { readonly kind: "heads"; readonly heads: Heads }
  | { readonly kind: "snapshot-want"; readonly after: Uint8Array }
  | ({ readonly kind: "snapshot" } & SnapshotPiece)
  | ({ readonly kind: "start" } & Start)
  /** `isThere`: the later process has a stream to the sender right now. Otherwise the sender believes it gone. */
  | ({ readonly kind: "outlived"; readonly isThere: boolean } & Start)
  /** `copy`: the receiver's database, if it once reported all of these versions as held on disk. */
  | { readonly kind: "forgotten"; readonly heads: Heads; readonly copy: OriginId | undefined }
  /** Only earlier releases fill `applied`, and read it. */
  | { readonly kind: "horizon"; readonly stamp: Hlc; readonly applied: Heads }
  | { readonly kind: "settled"; readonly heads: Heads }
  | { readonly kind: "differs" }
  | { readonly kind: "links"; readonly links: readonly OriginLink[] }
  | { readonly kind: "reach-want"; readonly nodes: readonly NodeId[] }
  | { readonly kind: "reach"; readonly reached: readonly NodeId[]; readonly unreached: readonly NodeId[] };

/** An optional frame of a newer release. */
export interface UnknownFrame {
  readonly kind: "unknown";
}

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
  "snapshot-want",
  "snapshot",
] as const;
/** Frames that a release may ignore. Their order defines their types. */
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
] as const;
const OPTIONAL_FROM = 128;

const HASH_HEX = 16;
const DIGEST_HEX = 64;
/**
 * Takes the place of the digest while the sender's rows cannot be compared, for example with a change in quarantine.
 */
export const NOT_COMPARABLE = "0".repeat(DIGEST_HEX);
const NAME_BYTES_MAX = 256;
const ADDRESS_BYTES_MAX = 256;
/** Nodes in one `reach-want`. Only clusters small enough for direct streams ask. */
const NODES_MAX = 1024;
const CURSOR_BYTES_MAX = 2 << 20;
/** Databases of one node whose hash chains are reported to it. */
export const LINKS_MAX = 16;
/** Far above the limit of a transaction. The store checks the content. */
const CHANGE_BYTES_MAX = 16 << 20;

/** One buffer for all frames: allocating one per frame would take a good part of the encoding time. */
const scratch = new ByteWriter(4096);

export function encodeFrame(frame: Frame): Uint8Array {
  const writer = scratch.reset().u8(typeOf(frame.kind));
  switch (frame.kind) {
    case "hello":
      return writer
        .varint(frame.protocol.oldest)
        .varint(frame.protocol.newest)
        .text(frame.cluster.name)
        .varint(frame.cluster.generation)
        .hex(frame.node)
        .done();
    case "changes":
      return writeChanges(writer, frame.changes).done();
    case "relay":
      return writeChanges(writer.u32(frame.interval.low).u32(frame.interval.high - 1), frame.changes).done();
    case "sum":
      return writer.hex(frame.holdingsHash).hex(frame.digest).u8(flagsOf(frame)).done();
    case "holdings":
      writeHoldings(writer, frame.holdings);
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
    case "snapshot-want":
      return writer.bytes(frame.after).done();
    case "snapshot":
      writeHoldings(writer, frame.holdings);
      writeHeads(writer, frame.dependencies);
      return writeChanges(writer, frame.changes).bytes(frame.after).bytes(frame.next).done();
    case "repaired":
      return writer.u8(frame.isComplete ? 1 : 0).done();
    case "start":
      return writer.varint(frame.boot).text(frame.address).done();
    case "outlived":
      return writer
        .varint(frame.boot)
        .text(frame.address)
        .u8(frame.isThere ? 1 : 0)
        .done();
    case "reach-want":
      return writeNodes(writer, frame.nodes).done();
    case "reach":
      return writeNodes(writeNodes(writer, frame.reached), frame.unreached).done();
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
    case "snapshot-want":
      return { kind, after: reader.bytes(CURSOR_BYTES_MAX) };
    case "snapshot": {
      const holdings = readHoldings(reader, config.originsMax, config.spansMax);
      const dependencies = readHeads(reader, config.originsMax);
      const changes = readChanges(reader);
      const after = reader.bytes(CURSOR_BYTES_MAX);
      return { kind, holdings, dependencies, changes, after, next: reader.bytes(CURSOR_BYTES_MAX) };
    }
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
    case undefined:
      throw new MalformedError("unknown frame type");
    default:
      return unreachable(kind);
  }
}

function readLink(reader: ByteReader): OriginLink {
  const origin = reader.hex(ORIGIN_ID_LENGTH);
  const version = reader.varint();
  if (version < 1 || version > VERSION_MAX) throw new MalformedError(`version ${version} in a link`);
  return { origin, version, chain: reader.u64() };
}

function readStart(reader: ByteReader): Start {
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
