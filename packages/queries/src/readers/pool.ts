/**
 * A pool of child processes (_readers_) that run users' queries, schema plans and trial runs of costly writes, so that
 * these cannot block the agent. Each piece of work is a _job_, which waits in a queue that is fair to callers, gets a
 * process, sends its requests, and frees the process with `finish`. If a running job exceeds its deadline or memory
 * limit, or its caller disconnects, its process is killed, and the pending request rejects.
 */
import { type AppError, asAppError, assert, type SqlValue, type Statement } from "@patina/base";
import type { PlannedSchema, TrialResult, SchemaChange } from "@patina/database";
import { monotonicMs } from "@patina/system";
import { Job } from "./job.ts";
import { type ProcessLimits, ReaderProcesses } from "./reader-processes.ts";
import type { Reader } from "./reader.ts";
import { streamBatches } from "./row-batches.ts";
import { type TurnLimits, Turns } from "./turns.ts";
import { cancelled, PLAN, QUERY, ranTooLong, stopping, type WorkKind, WRITE } from "./work-errors.ts";

export interface ReaderPoolConfig extends TurnLimits, ProcessLimits {
  /** The default deadline, which includes the wait for a process. */
  readonly deadlineMs: number;
  /**
   * The deadline for planning a schema change, which may have to test a new CHECK constraint on every row of a table.
   */
  readonly planDeadlineMs: number;
}

export const defaultReaderPoolConfig: ReaderPoolConfig = {
  workers: 2,
  spareWorkers: 1,
  queriesQueuedMax: 256,
  rowsMax: 1_000_000,
  batchRows: 500,
  rowBytesMax: 16 << 20,
  memoryBytesMax: 256 << 20,
  deadlineMs: 10_000,
  planDeadlineMs: 120_000,
  startMs: 30_000,
  idleMs: 120_000,
};

/** The caller on whose behalf work runs. */
export interface Requester {
  /** Identifies the caller, so that callers can take turns. */
  readonly share: string;
  /** Cancels the work. */
  readonly signal?: AbortSignal;
  /** Whether the SQL may read the table of tokens. */
  readonly mayReadSecrets: boolean;
}

const THE_AGENT: Requester = { share: "", mayReadSecrets: false };

/**
 * Makes a trial run of a transaction: the process runs the statements, records the changed rows, and rolls back. Once
 * the promise settles, the process holds no lock. Aborting `signal` kills the process.
 */
export type RunTrial = (
  statements: readonly Statement[],
  withinMs: number,
  signal: AbortSignal,
) => Promise<TrialResult>;

interface RunningJob {
  readonly job: Job;
  readonly reader: Reader;
}

export interface QueryResult {
  readonly columns: readonly string[];
  /** The types of the columns, if the dialect reports them. */
  readonly types?: readonly string[];
  /** Row lines as NDJSON, in batches. When the consumer stops early, the process is free again. */
  readonly batches: AsyncGenerator<string, void, void>;
}

export class ReaderPool {
  readonly #config: ReaderPoolConfig;
  readonly #queue: Turns;
  readonly #processes: ReaderProcesses;
  #isClosed = false;

  /** `program` is the module that each process runs, which must call `serveQueries`. */
  constructor(
    path: string,
    config: ReaderPoolConfig = defaultReaderPoolConfig,
    program = new URL("./reader.worker.ts", import.meta.url),
  ) {
    this.#processes = new ReaderProcesses(path, config, program);
    this.#config = config;
    this.#queue = new Turns(config);
  }

  /**
   * Runs one SELECT. Throws `sql-not-allowed`, `sql-error`, `sql-deadline`, `sql-memory`, or `too-many` when the queue
   * is full. Reading the batches may throw the same.
   */
  async query(
    sql: string,
    params: readonly SqlValue[] | Readonly<Record<string, SqlValue>>,
    deadlineMs = this.#config.deadlineMs,
    requester = THE_AGENT,
  ): Promise<QueryResult> {
    const { reader, job } = await this.#startJob(QUERY, deadlineMs, requester);
    try {
      const reply = await reader.ask({ kind: "start", sql, params, mayReadSecrets: requester.mayReadSecrets });
      assert(reply.kind === "started", "a reader answers a query with its columns");
      const { columns, types } = reply;
      // From here on, `streamBatches` is responsible for finishing the job.
      return { columns, ...(types && { types }), batches: streamBatches(reader, job) };
    } catch (thrown) {
      job.finish();
      throw thrown;
    }
  }

  /**
   * Computes what a new schema would change. Throws like the database's `planChange`, and like `query` if it exceeds a
   * limit.
   */
  async plan(change: SchemaChange): Promise<PlannedSchema> {
    const { reader, job } = await this.#startJob(PLAN, this.#config.planDeadlineMs, THE_AGENT);
    try {
      const reply = await reader.ask({ kind: "plan", change });
      assert(reply.kind === "planned", "a reader answers a schema with its plan");
      return reply.planned;
    } finally {
      job.finish();
    }
  }

  /**
   * Reserves a process, and calls `write` with a function that makes a trial run (`rehearse`) in that process. Other
   * writes wait for `write`, so it is called only once the process is ready. Throws like `query` if it exceeds a limit.
   */
  async withTrialRunner<T>(write: (runTrial: RunTrial) => Promise<T>, requester = THE_AGENT): Promise<T> {
    const { reader, job } = await this.#startJob(WRITE, this.#config.deadlineMs, requester);
    const runTrial: RunTrial = async (statements, withinMs, signal) => {
      const deadlineTimer = setTimeout(() => job.fail(ranTooLong(WRITE, withinMs)), withinMs);
      signal.addEventListener("abort", () => job.fail(signal.reason as AppError));
      try {
        const reply = await reader.ask({ kind: "rehearse", statements });
        assert(reply.kind === "rehearsed", "a reader answers a transaction with its rows");
        return reply.rehearsed;
      } finally {
        clearTimeout(deadlineTimer);
        // If the process was killed, wait until it has exited and so released its locks.
        await reader.waitForExitIfKilled();
      }
    };
    try {
      // An empty trial run makes the process load its code and the schema in advance.
      await reader.ask({ kind: "rehearse", statements: [] });
      return await write(runTrial);
    } finally {
      job.finish();
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#processes.killAll();
  }

  /**
   * Waits for the caller's turn, and for a process that is ready. The deadline and the caller's signal already apply to
   * this wait.
   */
  async #startJob(work: WorkKind, deadlineMs: number, { share: caller, signal }: Requester): Promise<RunningJob> {
    if (signal?.aborted === true) throw cancelled(work);
    const turnGranted = Promise.withResolvers<void>();
    const leaveQueue = this.#queue.enqueue(caller, turnGranted.resolve);
    const queuedAtMs = monotonicMs();
    const job = new Job({ work, deadlineMs, signal, processes: this.#processes, leaveQueue });
    await Promise.race([turnGranted.promise, job.ended]);
    this.#throwIfStopped(job);

    const reader = job.acquireProcess();
    await Promise.race([reader.started, job.ended]).catch((thrown: unknown) => job.fail(asAppError(thrown)));
    this.#throwIfStopped(job);

    job.startRunning(reader, monotonicMs() - queuedAtMs, this.#config.memoryBytesMax);
    return { job, reader };
  }

  #throwIfStopped(job: Job): void {
    if (this.#isClosed) job.fail(stopping());
    job.throwIfFailed();
  }
}
