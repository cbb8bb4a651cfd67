/**
 * Maps the kinds of replication frame to the byte that starts each encoded frame, and back. For example, `changes` is 1
 * and `start` is 128. Agents of different releases must agree on these numbers, so the lists may only grow at the end.
 */
import type { Frame } from "./frame.ts";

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
export const OPTIONAL_FROM = 128;

export function typeByteOfKind(kind: Frame["kind"]): number {
  const optionalIndex = (OPTIONAL_KINDS as readonly string[]).indexOf(kind);
  return optionalIndex >= 0 ? OPTIONAL_FROM + optionalIndex : (KINDS as readonly string[]).indexOf(kind);
}

export function kindOfTypeByte(type: number): Frame["kind"] | undefined {
  return type >= OPTIONAL_FROM ? OPTIONAL_KINDS[type - OPTIONAL_FROM] : KINDS[type];
}
