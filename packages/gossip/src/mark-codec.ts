/** The bodies of `mark-want`, `mark` and `lapses`. */
import {
  type ByteReader,
  type ByteWriter,
  NODE_ID_LENGTH,
  ORIGIN_ID_LENGTH,
  readHeads,
  writeHeads,
} from "@patina/base";
import type { Frame, Mark, ToldLapse } from "./frame.js";

type MarkFrame = Extract<Frame, { kind: "mark-want" | "mark" | "lapses" }>;

/** Other members that one `mark` speaks of besides its sender, and its heads. So it fits into one packet on any path. */
export const MARKS_MAX = 8;
/** The same for `lapses`. */
export const LAPSES_MAX = 48;
const STALE = 1;
const STUCK = 2;
const PARTIAL = 4;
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
  const lapses = (frame.lapses.isPartial ? PARTIAL : 0) | ((frame.lapses.leases & LEASES.mask) << LEASES.shift);
  writer.u8((frame.isStale ? STALE : 0) | (frame.isStuck ? STUCK : 0) | lapses).varint(frame.marks.length);
  for (const { origin, head, ageMs, isLate } of frame.marks)
    writer
      .hex(origin)
      .varint(head)
      .varint(ageMs)
      .u8(isLate ? 1 : 0);
  writeHeads(writer, frame.heads);
  return writer;
}

export function readMarkFrame(kind: MarkFrame["kind"], reader: ByteReader): MarkFrame {
  const stamp = reader.varint();
  if (kind === "mark-want")
    return { kind, stamp, nodes: Array.from({ length: reader.count(MARKS_MAX) }, () => reader.hex(NODE_ID_LENGTH)) };
  if (kind === "lapses")
    return { kind, stamp, lapses: Array.from({ length: reader.count(LAPSES_MAX) }, () => readLapse(reader)) };
  const flags = reader.u8();
  const marks = Array.from({ length: reader.count(MARKS_MAX + 1) }, () => readMark(reader));
  const heads = readHeads(reader, MARKS_MAX);
  const lapses = { leases: (flags >> LEASES.shift) & LEASES.mask, isPartial: (flags & PARTIAL) !== 0 };
  return { kind, stamp, isStale: (flags & STALE) !== 0, isStuck: (flags & STUCK) !== 0, lapses, marks, heads };
}

function readLapse(reader: ByteReader): ToldLapse {
  return { node: reader.hex(NODE_ID_LENGTH), leases: reader.u8(), ageMs: reader.varint() };
}

function readMark(reader: ByteReader): Mark {
  const mark = { origin: reader.hex(ORIGIN_ID_LENGTH), head: reader.varint(), ageMs: reader.varint() };
  return reader.u8() === 1 ? { ...mark, isLate: true } : mark;
}
