/**
 * Passes this process's writes to the replication logic (`Agent`), which commits them. They wait in the same queue as
 * the agent's other inputs. Each write gets a number, its _ticket_, under which the agent later returns the outcome.
 */
import type { Agent } from "@patina/replication";
import { AppError, type Write, type WriteOutcome } from "@patina/base";
import { diskRefusal } from "./disk/disk-watch.ts";
import type { AgentDriverOptions } from "./driver-options.ts";
import { GroupCommit } from "./io/group-commit.ts";
import { supersededError } from "./replaced-errors.ts";
import type { StepRunner } from "./step-runner.ts";

type AgentStorage = Pick<AgentDriverOptions, "dataDir" | "database">;

export class LocalWrites {
  readonly #agent: Agent;
  readonly #steps: StepRunner;
  readonly #storage: AgentStorage;
  readonly #groupCommit: GroupCommit;

  constructor(agent: Agent, steps: StepRunner, storage: AgentStorage) {
    this.#agent = agent;
    this.#steps = steps;
    this.#storage = storage;
    this.#groupCommit = new GroupCommit(
      (writes) => steps.runNow({ kind: "write", writes }),
      (step) => steps.queue.enqueue(step),
    );
  }

  /**
   * Commits a transaction, and resolves once it is on disk. Writes that arrive together share a commit. Rejects with
   * `too-many` if the queue is full, with `not-ready` if the agent has stopped or its disk is unwritable, and with
   * `member-doubled` if other members would ignore the write.
   */
  async write(write: Write): Promise<WriteOutcome> {
    if (this.#steps.isStopped) throw stoppingError();
    const { dataDir, database } = this.#storage;
    const refusal = this.duplicateNodeError ?? diskRefusal(dataDir.path, database.disk);
    if (refusal !== undefined) throw refusal;
    return this.#groupCommit.add(write);
  }

  /** Defined while a newer process uses this node's id, which makes other members ignore this process. */
  get duplicateNodeError(): AppError | undefined {
    const by = this.#agent.supersededBy;
    return by === undefined ? undefined : supersededError(this.#storage.dataDir.identity.nodeId, by);
  }

  /**
   * Pauses the queue while `compute` runs, so that the database cannot change before the resulting write is committed.
   * The signal `full` aborts if too many inputs pile up in the meantime. Rejects like `write`.
   */
  async writeAlone(compute: (full: AbortSignal) => Promise<Write>): Promise<WriteOutcome> {
    await this.earlierWrites();
    const { outcome } = await this.#steps.queue.runExclusively(async (full) => {
      const write = await compute(full);
      if (this.#steps.isStopped) throw stoppingError();
      const ticketed = this.#groupCommit.newTicket();
      this.#steps.runNow({ kind: "write", writes: [{ ticket: ticketed.ticket, write }] });
      // The outcome's promise is returned inside an object, so that the queue resumes without waiting for it.
      return ticketed;
    });
    return outcome;
  }

  /** Resolves when all inputs so far are handled, and a write would be committed at once. Rejects like `write`. */
  async earlierWrites(): Promise<void> {
    // An empty write changes nothing, but waits in the same queues as any other. Repeat it while the agent defers
    // writes, as it does after a restart until a peer has confirmed that its database is not an old copy.
    do await this.write({ kind: "rows", rows: [] });
    while (this.#agent.defersWrites);
  }

  /** Resolves a write's promise with the outcome that the agent has returned. */
  settle(ticket: number, outcome: WriteOutcome): void {
    this.#groupCommit.settle(ticket, withDiskFullError(outcome, this.#storage));
  }

  /** Commits the queued writes, and fails those that the agent still defers. */
  close(): void {
    this.#groupCommit.close(stoppingError());
  }
}

/**
 * Replaces the error of a commit on a full disk with one that lets the client retry at another agent. That is safe
 * because such a commit is certainly rolled back. After other disk errors, the write may have been applied.
 */
function withDiskFullError(outcome: WriteOutcome, { dataDir, database: { disk } }: AgentStorage): WriteOutcome {
  if (outcome.ok) return outcome;
  const failedOnFullDisk = outcome.error === disk.failure && disk.trouble === "full";
  if (!failedOnFullDisk) return outcome;
  return { ok: false, error: diskRefusal(dataDir.path, disk) ?? outcome.error };
}

function stoppingError(): AppError {
  return new AppError("not-ready", "the agent is stopping", { hint: "Write to another agent." });
}
