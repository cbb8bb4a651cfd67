/**
 * Batches local writes, so that many of them share one commit and one disk sync. Writes are queued until the agent can
 * commit, and are then passed to it as a group. Each write gets a number, its _ticket_, by which `AgentDriver` later
 * returns the outcome to the right caller.
 */
import type { TicketedWrite } from "@patina/replication";
import { AppError, type Write, type WriteOutcome } from "@patina/base";

/** The most writes that can wait. If clients write faster than the disk can commit, further writes are rejected. */
const WRITES_QUEUED_MAX = 4096;
/** Writes per transaction: enough to share one disk sync, and few enough not to block the thread. */
const WRITES_PER_GROUP = 256;

export class GroupCommit {
  readonly #commit: (writes: readonly TicketedWrite[]) => void;
  readonly #enqueue: (step: () => void) => void;
  readonly #queued: TicketedWrite[] = [];
  /** The resolver of each write that has no outcome yet, whether or not it is still queued. */
  readonly #resolversByTicket = new Map<number, (outcome: WriteOutcome) => void>();
  #lastTicket = 0;
  #isCommitScheduled = false;

  /**
   * The owner must call `settle` for each write that `commit` receives, immediately or later. `enqueue` queues a step
   * behind the agent's other inputs. The group is formed only when that step runs, so that writes which arrive during
   * the wait do not each need their own sync.
   */
  constructor(commit: (writes: readonly TicketedWrite[]) => void, enqueue: (step: () => void) => void) {
    this.#enqueue = enqueue;
    this.#commit = commit;
  }

  /** Rejects with `too-many` when the queue is full. */
  async add(write: Write): Promise<WriteOutcome> {
    if (this.#resolversByTicket.size >= WRITES_QUEUED_MAX) {
      throw new AppError("too-many", `${WRITES_QUEUED_MAX} writes are already waiting`, { hint: "Retry more slowly." });
    }
    const { ticket, outcome } = this.newTicket();
    this.#queued.push({ ticket, write });
    this.#scheduleCommit();
    return outcome;
  }

  /** Creates a ticket and the promise of its outcome. It is public for writes that are committed outside a group. */
  newTicket(): { ticket: number; outcome: Promise<WriteOutcome> } {
    const ticket = ++this.#lastTicket;
    return { ticket, outcome: new Promise((resolve) => this.#resolversByTicket.set(ticket, resolve)) };
  }

  settle(ticket: number, outcome: WriteOutcome): void {
    this.#resolversByTicket.get(ticket)?.(outcome);
    this.#resolversByTicket.delete(ticket);
  }

  /** Commits the queued writes, and fails those that still have no outcome. */
  close(error: AppError): void {
    while (this.#queued.length > 0) this.#commitQueued();
    // A restarted agent holds writes back until a peer confirms that its database is not an old copy. Any writes that
    // are left here are of that kind, and were never applied.
    for (const resolve of this.#resolversByTicket.values()) resolve({ ok: false, error });
    this.#resolversByTicket.clear();
  }

  #scheduleCommit(): void {
    if (this.#isCommitScheduled) return;
    this.#isCommitScheduled = true;
    const step = (): void => {
      this.#isCommitScheduled = false;
      this.#commitQueued();
      if (this.#queued.length > 0) this.#scheduleCommit();
    };
    setImmediate(this.#enqueue, step);
  }

  #commitQueued(): void {
    const writes = this.#queued.splice(0, WRITES_PER_GROUP);
    if (writes.length > 0) this.#commit(writes);
  }
}
