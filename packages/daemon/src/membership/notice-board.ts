/**
 * Shared memory for news that the other thread need not wake for: members that the main thread has heard from, and the bytes that
 * the membership thread has sent and received.
 *
 *   sent f64 · received f64 · notes u32 │ a ring of node ids
 */
import { NODE_ID_LENGTH, type NodeId } from "@patina/base";

/** More than a second of notes from every stream. Beyond that the oldest are lost, and probes have to prove those members alive. */
const NOTES_MAX = 2048;
const COUNT_AT = 16;
const RING_AT = 24;

export class NoticeBoard {
  readonly memory: SharedArrayBuffer;
  readonly #traffic: Float64Array;
  readonly #count: Uint32Array;
  readonly #ring: Buffer;
  #taken = 0;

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
    this.#ring.write(node, (Atomics.load(this.#count, 0) % NOTES_MAX) * NODE_ID_LENGTH, NODE_ID_LENGTH, "latin1");
    Atomics.add(this.#count, 0, 1);
  }

  /** The nodes noted since the last call. A note that is overwritten meanwhile names another heard node, or none. */
  takeHeard(): NodeId[] {
    const count = Atomics.load(this.#count, 0);
    const length = Math.min((count - this.#taken) >>> 0, NOTES_MAX);
    this.#taken = count;
    return Array.from({ length }, (_, n) => {
      const at = (((count - length + n) >>> 0) % NOTES_MAX) * NODE_ID_LENGTH;
      return this.#ring.toString("latin1", at, at + NODE_ID_LENGTH);
    });
  }
}
