/**
 * The send queues for one peer. Frames wait in five lanes, each with a priority and a size limit. The transport is
 * given only a little data at a time, so that urgent frames can still overtake the rest.
 *
 *   control   greetings, requests and announcements such as "writer A is at transaction 8"
 *   urgent    this member's changes that delete rows, so that proxies stop using deleted machines quickly
 *   own       this member's other changes
 *   relayed   changes that are forwarded for other members
 *   repair    responses to requests, which get a regular turn so that catching up never starves
 *
 * A full lane rejects new frames and keeps the older ones, because the peer applies changes in order. Once a change has
 * been rejected, the peer is lagging: no more changes are accepted until `urgent`, `own` and `relayed` have drained.
 * The caller sends only announcements meanwhile, and afterwards the peer fetches what it has missed.
 *
 * A message of several frames is accepted or rejected as a whole, and the size limit does not apply to an empty lane.
 * Some messages grow with the number of writers that a cluster has had, and would eventually exceed any fixed limit.
 */
import type { AgentConfig, Lane } from "../config.ts";

const BY_RANK: readonly Lane[] = ["control", "urgent", "own", "relayed", "repair"];
/** The repair lane gets a turn after the other lanes have sent the equivalent of this many full frames. */
const REPAIR_SHARE = 10;

interface Queue {
  readonly frames: Uint8Array[];
  /** The index of the first frame that has not been sent. */
  next: number;
  bytes: number;
  /** The first frame of the last message did not fit, so its remaining frames are rejected too. */
  isRefusing: boolean;
}

export class Lanes {
  readonly #config: AgentConfig;
  readonly #queues = new Map<Lane, Queue>(
    BY_RANK.map((lane) => [lane, { frames: [], next: 0, bytes: 0, isRefusing: false }]),
  );
  /** Bytes given to the transport that have not left yet. */
  #unflushedBytes = 0;
  /** The bytes that the other lanes have sent since the repair lane's last turn. */
  #bytesSinceRepair = 0;
  #isLagging = false;

  constructor(config: AgentConfig) {
    this.#config = config;
  }

  get isLagging(): boolean {
    return this.#isLagging;
  }

  /** Whether the lane is empty. A new frame may still have to wait for other lanes, or for the transport. */
  isIdle(lane: Lane): boolean {
    return this.#queue(lane).bytes === 0;
  }

  /**
   * Queues a frame. Returns false if the lane is full, or if the frame has changes and the peer is lagging.
   * `isContinuation` means that the frame belongs to the same message as the lane's previous frame.
   */
  add(lane: Lane, frame: Uint8Array, isContinuation = false): boolean {
    const queue = this.#queue(lane);
    const isChange = lane === "urgent" || lane === "own" || lane === "relayed";
    // The first frame of a message decides for all its frames whether they fit.
    if (!isContinuation) {
      const fits = queue.bytes === 0 || queue.bytes + frame.length <= this.#config.laneBytesMax[lane];
      queue.isRefusing = !fits;
    }
    if (queue.isRefusing) {
      if (isChange) this.#isLagging = true;
      return false;
    }
    if (isChange && this.#isLagging) return false;
    queue.frames.push(frame);
    queue.bytes += frame.length;
    return true;
  }

  /** The transport has sent this many bytes. Returns true if this ends the lagging, so changes are accepted again. */
  onFlushed(bytes: number): boolean {
    this.#unflushedBytes = Math.max(0, this.#unflushedBytes - bytes);
    const hasChanges = !this.isIdle("urgent") || !this.isIdle("own") || !this.isIdle("relayed");
    if (!this.#isLagging || hasChanges || this.#unflushedBytes > 0) return false;
    this.#isLagging = false;
    return true;
  }

  /** Removes and returns as many frames as the transport may be given now, in order of priority. */
  takeSendable(): Uint8Array[] {
    const frames: Uint8Array[] = [];
    while (this.#unflushedBytes < this.#config.peerWindowBytes) {
      const frame = this.#take();
      if (frame === undefined) break;
      this.#unflushedBytes += frame.length;
      frames.push(frame);
    }
    return frames;
  }

  #take(): Uint8Array | undefined {
    const repair = this.#queue("repair");
    const isRepairDue = repair.bytes > 0 && this.#bytesSinceRepair >= REPAIR_SHARE * this.#config.gossip.frameBytesMax;
    const lane = isRepairDue ? "repair" : BY_RANK.find((each) => this.#queue(each).bytes > 0);
    if (lane === undefined) return undefined;
    const frame = shift(this.#queue(lane));
    this.#bytesSinceRepair = lane === "repair" ? 0 : this.#bytesSinceRepair + (frame?.length ?? 0);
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
