/**
 * Packs encoded membership messages into datagrams of limited size, for the `Outbox`. A datagram is a header followed
 * by whole messages, so a message is never split.
 */
import { assert } from "@patina/base";
import type { MembershipConfig } from "./config.ts";

/** A datagram that is being filled up to its limit. */
export class DatagramBuilder {
  readonly #bytesMax: number;
  readonly #chunks: Uint8Array[];
  #length: number;

  constructor(header: Uint8Array, bytesMax: number) {
    assert(header.length <= bytesMax, "a header fits into a datagram");
    this.#bytesMax = bytesMax;
    this.#chunks = [header];
    this.#length = header.length;
  }

  /** Appends a message. Returns false, and changes nothing, if the message does not fit. */
  add(message: Uint8Array): boolean {
    if (this.#length + message.length > this.#bytesMax) return false;
    this.#chunks.push(message);
    this.#length += message.length;
    return true;
  }

  done(): Uint8Array {
    const bytes = new Uint8Array(this.#length);
    let at = 0;
    for (const chunk of this.#chunks) {
      bytes.set(chunk, at);
      at += chunk.length;
    }
    return bytes;
  }
}

/**
 * Spreads a member list (roster) over at most `rosterDatagramsMax` datagrams, and omits the messages that do not fit.
 * There is always at least one datagram, even if it has only the header.
 */
export function packRoster(
  header: Uint8Array,
  messages: readonly Uint8Array[],
  { datagramBytesMax, rosterDatagramsMax }: MembershipConfig,
): Uint8Array[] {
  const datagrams: Uint8Array[] = [];
  let current = new DatagramBuilder(header, datagramBytesMax);
  for (const message of messages) {
    if (current.add(message)) continue;
    const isLastAllowed = datagrams.length + 1 === rosterDatagramsMax;
    if (isLastAllowed) break;
    datagrams.push(current.done());
    current = new DatagramBuilder(header, datagramBytesMax);
    current.add(message);
  }
  datagrams.push(current.done());
  return datagrams;
}
