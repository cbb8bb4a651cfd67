/**
 * Encodes and decodes the bodies of the three frames with which members measure replication lag, for `frame-codec.ts`.
 *
 * 1. A member sends `mark-want` to a peer. Its `stamp` is the member's time, which the responses echo.
 * 2. The peer responds with a `mark` frame. Each mark in it says: "I have the transactions of this writer (`origin`) up
 *    to number `head`, which was its latest at most `ageMs` ago." The frame also lists the `heads` that have just
 *    advanced, and the peer's _lapses_: leases whose expiry it could not write, for example on a full disk.
 * 3. In a large cluster, a `lapses` frame follows, which passes on the lapses of other members.
 *
 * Leases are held by the programs that register machines at an agent: `patina register` (a registrar), or a user's own
 * scheduler. An expiry normally replicates as a database write, so these frames are the fallback if that write fails.
 *
 * See "Freshness" in PROTOCOL.md.
 */
import {
  type ByteReader,
  type ByteWriter,
  NODE_ID_LENGTH,
  ORIGIN_ID_LENGTH,
  readHeads,
  writeHeads,
} from "@patina/base";
import type { Frame, FreshnessMark, ForwardedLapse } from "./frame.js";

type MarkFrame = Extract<Frame, { kind: "mark-want" | "mark" | "lapses" }>;

/**
 * The maximum number of other members, and of heads, in a `mark` frame, so that it fits into one packet on any path.
 */
export const MARKS_MAX = 8;
/** The maximum number of entries in a `lapses` frame, which must also fit into one packet. */
export const LAPSES_MAX = 48;
// The bits of a `mark` frame's flags byte. Bits 0 to 2 are booleans, and bits 3 to 6 each stand for an expired lease.
// For example, 0b0_0010_001 comes from a stale replica whose second lease has expired.
/** The sender's whole replica may lack changes. */
const STALE = 1;
/** Replication has stalled, and the fault appears to be on the sender's side. */
const STUCK = 2;
/** The sender has just started, so its lapses may be incomplete. */
const PARTIAL = 4;
/** One bit for each of the three registrars, and one for all schedulers together. */
const LEASES = { shift: 3, mask: 0b1111 } as const;

export function writeMarkFrame(writer: ByteWriter, frame: MarkFrame): ByteWriter {
  writer.varint(frame.stamp);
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
  for (const { origin, head, ageMs, isLate } of frame.marks) {
    const lateByte = isLate ? 1 : 0;
    writer.hex(origin).varint(head).varint(ageMs).u8(lateByte);
  }
  writeHeads(writer, frame.heads);
  return writer;
}

function markFlags({ isStale, isStuck, lapses }: Extract<Frame, { kind: "mark" }>): number {
  let flags = (lapses.leases & LEASES.mask) << LEASES.shift;
  if (isStale) flags |= STALE;
  if (isStuck) flags |= STUCK;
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
  // The sender's own mark comes in addition to those for other members.
  const marks = Array.from({ length: reader.count(MARKS_MAX + 1) }, () => readMark(reader));
  const heads = readHeads(reader, MARKS_MAX);
  const lapses = { leases: (flags >> LEASES.shift) & LEASES.mask, isPartial: (flags & PARTIAL) !== 0 };
  return { kind, stamp, isStale: (flags & STALE) !== 0, isStuck: (flags & STUCK) !== 0, lapses, marks, heads };
}

function readLapse(reader: ByteReader): ForwardedLapse {
  return { node: reader.hex(NODE_ID_LENGTH), leases: reader.u8(), ageMs: reader.varint() };
}

function readMark(reader: ByteReader): FreshnessMark {
  const mark = { origin: reader.hex(ORIGIN_ID_LENGTH), head: reader.varint(), ageMs: reader.varint() };
  return reader.u8() === 1 ? { ...mark, isLate: true } : mark;
}
