/**
 * Shared memory through which the main thread and the membership thread exchange frequent updates without waking each
 * other, as a message would. The main thread notes the members from which it has received a frame, which shows that
 * they are alive. The membership thread counts the bytes that it has sent and received, for the metrics. The memory has
 * this layout:
 *
 *   sent f64 · received f64 · number of notes u32 │ a ring buffer of node ids
 */
import { NODE_ID_LENGTH, type NodeId } from "@patina/base";

/**
 * The ring holds more than a second of notes from all streams. If it overflows, the oldest notes are lost, and probes
 * have to show that those members are alive.
 */
const NOTES_MAX = 2048;
/** Byte offsets in the shared memory. */
const COUNT_AT = 16;
const RING_AT = 24;

export class NoticeBoard {
  readonly memory: SharedArrayBuffer;
  readonly #traffic: Float64Array;
  readonly #count: Uint32Array;
  readonly #ring: Buffer;
  /** The number of notes that had been written at the last `takeHeard`. */
  #takenCount = 0;

  constructor(memory = new SharedArrayBuffer(RING_AT + NOTES_MAX * NODE_ID_LENGTH)) {
    this.memory = memory;
    this.#traffic = new Float64Array(memory, 0, 2);
    this.#count = new Uint32Array(memory, COUNT_AT, 1);
    this.#ring = Buffer.from(memory, RING_AT);
  }

  get traffic(): { readonly sentBytes: number; readonly receivedBytes: number } {
    const [sentBytes = 0, receivedBytes = 0] = this.#traffic;
    return { sentBytes, receivedBytes };
  }

  /** Only the membership thread calls this. */
  addTraffic(sentBytes: number, receivedBytes: number): void {
    this.#traffic[0] = (this.#traffic[0] ?? 0) + sentBytes;
    this.#traffic[1] = (this.#traffic[1] ?? 0) + receivedBytes;
  }

  /** Only the main thread calls this. */
  noteHeard(node: NodeId): void {
    this.#ring.write(node, slotOffset(Atomics.load(this.#count, 0)), NODE_ID_LENGTH, "latin1");
    Atomics.add(this.#count, 0, 1);
  }

  /**
   * Returns the nodes that were noted since the last call. A note may be overwritten while it is being read. That is
   * harmless, because it then names either another live node or no node at all.
   */
  takeHeard(): NodeId[] {
    const count = Atomics.load(this.#count, 0);
    // `>>> 0` keeps the arithmetic correct after the 32-bit counter has wrapped around.
    const length = Math.min((count - this.#takenCount) >>> 0, NOTES_MAX);
    this.#takenCount = count;
    const firstUnread = count - length;
    return Array.from({ length }, (_, n) => {
      const at = slotOffset((firstUnread + n) >>> 0);
      return this.#ring.toString("latin1", at, at + NODE_ID_LENGTH);
    });
  }
}

/** The byte offset of a note in the ring. Note 2,048 overwrites note 0. */
function slotOffset(noteNumber: number): number {
  return (noteNumber % NOTES_MAX) * NODE_ID_LENGTH;
}
