/** Greetings of nodes that run a newer release, and a frame that the present release does not know. */
import { PROTOCOL, type ProtocolRange } from "@patina/gossip";

/** The next release still speaks the present protocol. The one after it no longer does. */
export const NEWER = {
  next: { oldest: PROTOCOL.newest, newest: PROTOCOL.newest + 1 },
  foreign: { oldest: PROTOCOL.newest + 1, newest: PROTOCOL.newest + 2 },
} as const satisfies Record<string, ProtocolRange>;

/** Receivers ignore this type of frame if they do not know it. */
const OPTIONAL_FRAME = Uint8Array.of(200, 1, 2, 3);

/** The protocol versions follow the first byte of a hello. */
export function greetingsOfNewerRelease(hello: Uint8Array, node: number): Uint8Array[] {
  const { oldest, newest } = node % 2 === 0 ? NEWER.next : NEWER.foreign;
  const bytes = hello.slice();
  bytes.set([oldest, newest], 1);
  return [bytes, OPTIONAL_FRAME];
}

export function isOptionalFrame(bytes: Uint8Array): boolean {
  return bytes[0] === OPTIONAL_FRAME[0];
}
