/**
 * Outgoing frames for one peer, in lanes by priority, each with a size limit. The transport gets only a little at a
 * time, so that urgent frames can still overtake.
 *
 *   control   greetings, requests and heads
 *   urgent    own changes that delete rows: a proxy must stop sending traffic there
 *   own       other own changes
 *   relayed   changes forwarded for other members
 *   repair    answers to wants. They get at least a tenth of the bytes, so that catching up never starves
 *
 * A full lane refuses new frames and keeps the older ones, because a peer applies versions in order. The peer is then
 * lagging: it gets heads in place of changes until the lanes are empty, and then the two compare.
 *
 * A message of several frames is taken whole or not at all, and an empty lane takes one of any size. Reports and answers
 * grow with the cluster's origins, so no fixed limit would hold them for good.
 */
import type { AgentConfig } from "../config.js";

export type Lane = "control" | "urgent" | "own" | "relayed" | "repair";

const BY_RANK: readonly Lane[] = ["control", "urgent", "own", "relayed", "repair"];
/** One of this many bytes belongs to a repair, if there is any. */
const REPAIR_SHARE = 10;

interface Queue {
  readonly frames: Uint8Array[];
  next: number;
  bytes: number;
  /** The last message did not fit. */
  isRefusing: boolean;
}

export class Lanes {
  readonly #config: AgentConfig;
  readonly #queues = new Map<Lane, Queue>(
    BY_RANK.map((lane) => [lane, { frames: [], next: 0, bytes: 0, isRefusing: false }]),
  );
  /** Bytes given to the transport that have not left yet. */
  #unflushed = 0;
  #sinceRepair = 0;
  #isLagging = false;

  constructor(config: AgentConfig) {
    this.#config = config;
  }

  get isLagging(): boolean {
    return this.#isLagging;
  }

  /** Whether the lane is empty, so that the next frame leaves at once. */
  isIdle(lane: Lane): boolean {
    return this.#queue(lane).bytes === 0;
  }

  /**
   * Queues a frame. Returns false if the lane is full, or if the frame has changes and the peer is lagging. `isSequel`: the frame
   * continues the lane's last message.
   */
  add(lane: Lane, frame: Uint8Array, isSequel = false): boolean {
    const queue = this.#queue(lane);
    const isChange = lane === "urgent" || lane === "own" || lane === "relayed";
    if (!isSequel) queue.isRefusing = queue.bytes > 0 && queue.bytes + frame.length > this.#config.laneBytesMax[lane];
    const isFull = queue.isRefusing;
    if (isChange && isFull) this.#isLagging = true;
    if (isFull || (isChange && this.#isLagging)) return false;
    queue.frames.push(frame);
    queue.bytes += frame.length;
    return true;
  }

  /** The transport has sent this many bytes. Returns true if a lagging peer has caught up. */
  onFlushed(bytes: number): boolean {
    this.#unflushed = Math.max(0, this.#unflushed - bytes);
    const hasChanges = !this.isIdle("urgent") || !this.isIdle("own") || !this.isIdle("relayed");
    if (!this.#isLagging || hasChanges || this.#unflushed > 0) return false;
    this.#isLagging = false;
    return true;
  }

  /** Removes and returns the frames that may leave now, in order. */
  leaving(): Uint8Array[] {
    const frames: Uint8Array[] = [];
    while (this.#unflushed < this.#config.peerWindowBytes) {
      const frame = this.#take();
      if (frame === undefined) break;
      this.#unflushed += frame.length;
      frames.push(frame);
    }
    return frames;
  }

  #take(): Uint8Array | undefined {
    const repair = this.#queue("repair");
    const isRepairDue = repair.bytes > 0 && this.#sinceRepair >= REPAIR_SHARE * this.#config.gossip.frameBytesMax;
    const lane = isRepairDue ? "repair" : BY_RANK.find((each) => this.#queue(each).bytes > 0);
    if (lane === undefined) return undefined;
    const frame = shift(this.#queue(lane));
    this.#sinceRepair = lane === "repair" ? 0 : this.#sinceRepair + (frame?.length ?? 0);
    return frame;
  }

  #queue(lane: Lane): Queue {
    return this.#queues.get(lane) as Queue;
  }
}

/** Takes the first frame. The array is compacted only when half of it is used up, so that a step stays cheap. */
function shift(queue: Queue): Uint8Array | undefined {
  const frame = queue.frames[queue.next++];
  queue.bytes -= frame?.length ?? 0;
  // Frees the frames that have left. A lane that is never empty would otherwise keep them all.
  if (queue.next * 2 >= queue.frames.length) {
    queue.frames.splice(0, queue.next);
    queue.next = 0;
  }
  return frame;
}
