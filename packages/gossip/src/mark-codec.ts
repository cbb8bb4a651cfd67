/** The bodies of `mark-want` and `mark`. */
import {
  type ByteReader,
  type ByteWriter,
  NODE_ID_LENGTH,
  ORIGIN_ID_LENGTH,
  readHeads,
  writeHeads,
} from "@patina/base";
import type { Frame, Mark } from "./frame.js";

type MarkFrame = Extract<Frame, { kind: "mark-want" | "mark" }>;

/** Other members that one `mark` speaks of besides its sender, and its heads. So it fits into one packet on any path. */
export const MARKS_MAX = 8;
const STALE = 1;
const STUCK = 2;

export function writeMarkFrame(writer: ByteWriter, frame: MarkFrame): ByteWriter {
  writer.varint(frame.stamp);
  if (frame.kind === "mark-want") {
    writer.varint(frame.nodes.length);
    for (const node of frame.nodes) writer.hex(node);
    return writer;
  }
  writer.u8((frame.isStale ? STALE : 0) | (frame.isStuck ? STUCK : 0)).varint(frame.marks.length);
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
  const flags = reader.u8();
  const marks = Array.from({ length: reader.count(MARKS_MAX + 1) }, () => readMark(reader));
  const heads = readHeads(reader, MARKS_MAX);
  return { kind, stamp, isStale: (flags & STALE) !== 0, isStuck: (flags & STUCK) !== 0, marks, heads };
}

function readMark(reader: ByteReader): Mark {
  const mark = { origin: reader.hex(ORIGIN_ID_LENGTH), head: reader.varint(), ageMs: reader.varint() };
  return reader.u8() === 1 ? { ...mark, isLate: true } : mark;
}
