/**
 * Encodes and decodes the frames with which members measure replication lag ("Freshness" in PROTOCOL.md):
 *
 * - `mark-want` is the request: "What is your latest transaction, and what is the latest of each of these nodes?"
 * - `mark` is the response. It has one mark per node: "This node's latest transaction was number 42, as of 80 ms ago."
 *
 * The response has a second job. Each program that registers machines holds a lease at its agent. If a lease expires
 * while the agent cannot write to its database, the agent reports that "lapse" in the flags of its `mark` frames. In a
 * large cluster, a third frame, `lapses`, passes on the lapses of other members.
 */
import {
  type ByteReader,
  type ByteWriter,
  NODE_ID_LENGTH,
  ORIGIN_ID_LENGTH,
  readHeads,
  writeHeads,
} from "@patina/base";
import type { Frame, FreshnessMark, ForwardedLapse } from "./frame.ts";

type MarkFrame = Extract<Frame, { kind: "mark-want" | "mark" | "lapses" }>;

/** The most nodes that one request asks about, and the most `heads`, so that a response fits into one packet. */
export const MARKS_MAX = 8;
/** The maximum number of entries in a `lapses` frame, which must also fit into one packet. */
export const LAPSES_MAX = 48;

// The bits of a `mark` frame's flags byte.
/** The sender's whole replica may lack changes. */
const STALE = 1;
/** The sender leaves publishing to other members. */
const UNFIT = 2;
/** The sender has just started, so it may not know all of its expired leases yet. */
const PARTIAL = 4;
/** Which leases have lapsed: one bit each for the Docker, file and Consul registrars, and one for all schedulers. */
const LEASES = { shift: 3, mask: 0b1111 } as const;

export function writeMarkFrame(writer: ByteWriter, frame: MarkFrame): ByteWriter {
  writer.varint(frame.stamp); // The time of the request, which the responses echo.
  if (frame.kind === "mark-want") {
    writer.varint(frame.nodes.length);
    for (const node of frame.nodes) writer.hex(node);
    return writer;
  }
  if (frame.kind === "lapses") {
    writer.varint(frame.lapses.length);
    for (const { node, leases, ageMs } of frame.lapses) writer.hex(node).u8(leases).varint(ageMs);
    return writer;
  }

  writer.u8(markFlags(frame)).varint(frame.marks.length);
  // `origin` identifies a node's database, whose latest transaction was number `head` at most `ageMs` ago. The sender
  // has all transactions up to that number.
  for (const { origin, head, ageMs, isLate } of frame.marks) {
    const lateByte = isLate ? 1 : 0; // A mark is late while the sender is waiting for a newer mark from that node.
    writer.hex(origin).varint(head).varint(ageMs).u8(lateByte);
  }
  // `heads` is not part of the requested marks. It announces the latest transaction of some nodes that have just
  // written.
  writeHeads(writer, frame.heads);
  return writer;
}

function markFlags({ isStale, isUnfitToPublish, lapses }: Extract<Frame, { kind: "mark" }>): number {
  let flags = (lapses.leases & LEASES.mask) << LEASES.shift;
  if (isStale) flags |= STALE;
  if (isUnfitToPublish) flags |= UNFIT;
  if (lapses.isPartial) flags |= PARTIAL;
  return flags;
}

export function readMarkFrame(kind: MarkFrame["kind"], reader: ByteReader): MarkFrame {
  const stamp = reader.varint();
  if (kind === "mark-want")
    return { kind, stamp, nodes: Array.from({ length: reader.count(MARKS_MAX) }, () => reader.hex(NODE_ID_LENGTH)) };
  if (kind === "lapses")
    return { kind, stamp, lapses: Array.from({ length: reader.count(LAPSES_MAX) }, () => readLapse(reader)) };
  const flags = reader.u8();
  // The limit is one higher, because the sender adds its own mark to the marks of the requested nodes.
  const marks = Array.from({ length: reader.count(MARKS_MAX + 1) }, () => readMark(reader));
  const heads = readHeads(reader, MARKS_MAX);
  const lapses = { leases: (flags >> LEASES.shift) & LEASES.mask, isPartial: (flags & PARTIAL) !== 0 };
  return { kind, stamp, isStale: (flags & STALE) !== 0, isUnfitToPublish: (flags & UNFIT) !== 0, lapses, marks, heads };
}

function readLapse(reader: ByteReader): ForwardedLapse {
  return { node: reader.hex(NODE_ID_LENGTH), leases: reader.u8(), ageMs: reader.varint() };
}

function readMark(reader: ByteReader): FreshnessMark {
  const mark = { origin: reader.hex(ORIGIN_ID_LENGTH), head: reader.varint(), ageMs: reader.varint() };
  return reader.u8() === 1 ? { ...mark, isLate: true } : mark;
}
