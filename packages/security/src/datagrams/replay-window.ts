/**
 * Detects replayed datagrams from one sender. Each datagram carries a counter, and a sliding bitmap that ends at the
 * greatest counter records which ones have been seen (RFC 4303 §3.4.3, RFC 6479). Counters that are older than the
 * window are treated as replays, because there is no record of them.
 */

/** How far a datagram may be behind the sender's latest. The counter includes its datagrams to all other members. */
export const REPLAY_WINDOW = 1024;

const WORD_BITS = 32;
const BEFORE_FIRST_COUNTER = -1;

export class ReplayWindow {
  readonly #seenBits = new Uint32Array(REPLAY_WINDOW / WORD_BITS);
  #greatestCounter = BEFORE_FIRST_COUNTER;

  /** Whether the datagram is new. Call `accept` only after it has also been authenticated. */
  isFresh(counter: number): boolean {
    if (counter > this.#greatestCounter) return true;
    if (counter <= this.#greatestCounter - REPLAY_WINDOW) return false;
    return (this.#word(counter) & bitMask(counter)) === 0;
  }

  /**
   * Records a counter. The datagram must be authentic, as a forged counter could move the window past genuine
   * datagrams.
   */
  accept(counter: number): void {
    if (counter > this.#greatestCounter) this.#advance(counter);
    this.#seenBits[wordIndex(counter)] = this.#word(counter) | bitMask(counter);
  }

  /** Moves the window forward. The bitmap is a ring, so the bits that the new counters reuse must be cleared. */
  #advance(counter: number): void {
    if (counter - this.#greatestCounter >= REPLAY_WINDOW) this.#seenBits.fill(0);
    else
      for (let next = this.#greatestCounter + 1; next <= counter; next++)
        this.#seenBits[wordIndex(next)] = this.#word(next) & ~bitMask(next);
    this.#greatestCounter = counter;
  }

  #word(counter: number): number {
    return this.#seenBits[wordIndex(counter)] ?? 0;
  }
}

/** For example, counter 1094 has position 70 in the ring of 1024 bits, which is bit 6 of word 2. */
function wordIndex(counter: number): number {
  return Math.floor((counter % REPLAY_WINDOW) / WORD_BITS);
}

function bitMask(counter: number): number {
  return 1 << (counter % WORD_BITS);
}
