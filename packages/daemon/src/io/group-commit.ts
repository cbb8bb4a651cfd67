/** Gathers the writes that arrive until the agent can commit into groups that share a transaction, and gives each caller its outcome. */
import type { Ticketed } from "@patina/replication";
import { AppError, type Write, type WriteOutcome } from "@patina/base";

/** Further writes are refused: the disk is slower than the callers. */
const WRITES_QUEUED_MAX = 4096;
/** Writes per transaction: enough to share one disk sync, and few enough not to block the thread. */
const WRITES_PER_GROUP = 256;

export class GroupCommit {
  readonly #commit: (writes: readonly Ticketed[]) => void;
  readonly #inTurn: (step: () => void) => void;
  readonly #queued: Ticketed[] = [];
  readonly #waiting = new Map<number, (outcome: WriteOutcome) => void>();
  #tickets = 0;
  #isCommitScheduled = false;

  /**
   * Each write that `commit` gets must be settled, at once or later. A group is formed only when `inTurn` runs its step, or the writes
   * that arrive while it waits would each need a sync of their own.
   */
  constructor(commit: (writes: readonly Ticketed[]) => void, inTurn: (step: () => void) => void) {
    this.#inTurn = inTurn;
    this.#commit = commit;
  }

  /** Rejects with `too-many` when the queue is full. */
  async add(write: Write): Promise<WriteOutcome> {
    if (this.#waiting.size >= WRITES_QUEUED_MAX) {
      throw new AppError("too-many", `${WRITES_QUEUED_MAX} writes are already waiting`, { hint: "Retry more slowly." });
    }
    const { ticket, outcome } = this.newTicket();
    this.#queued.push({ ticket, write });
    this.#scheduleCommit();
    return outcome;
  }

  /** For a write that joins no group. */
  newTicket(): { ticket: number; outcome: Promise<WriteOutcome> } {
    const ticket = ++this.#tickets;
    return { ticket, outcome: new Promise((resolve) => this.#waiting.set(ticket, resolve)) };
  }

  settle(ticket: number, outcome: WriteOutcome): void {
    this.#waiting.get(ticket)?.(outcome);
    this.#waiting.delete(ticket);
  }

  /** Commits the queued writes, and fails those that still have no outcome. */
  close(error: AppError): void {
    while (this.#queued.length > 0) this.#commitQueued();
    // These writes wait for a peer to confirm this database, and were never applied.
    for (const resolve of this.#waiting.values()) resolve({ ok: false, error });
    this.#waiting.clear();
  }

  #scheduleCommit(): void {
    if (this.#isCommitScheduled) return;
    this.#isCommitScheduled = true;
    const step = (): void => {
      this.#isCommitScheduled = false;
      this.#commitQueued();
      if (this.#queued.length > 0) this.#scheduleCommit();
    };
    setImmediate(this.#inTurn, step);
  }

  #commitQueued(): void {
    const writes = this.#queued.splice(0, WRITES_PER_GROUP);
    if (writes.length > 0) this.#commit(writes);
  }
}
