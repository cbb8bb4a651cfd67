/**
 * A pool of child processes (_readers_) that run users' queries, schema plans and trial runs of costly writes, so that
 * these cannot block the agent. If work exceeds its deadline or memory limit, or its caller disconnects, its process is
 * killed. A process that is still starting has no work yet, and is kept for the next caller. Otherwise a caller whose
 * timeout is shorter than a process's start would never get a result.
 */
import { AppError, asAppError, assert, type SqlValue, type Statement } from "@patina/base";
import type { PlannedSchema, TrialResult, SchemaChange } from "@patina/database";
import { monotonicMs } from "@patina/system";
import { memoryBytes, watchMemory } from "./memory.js";
import { Reader } from "./reader.js";
import { type TurnLimits, Turns } from "./turns.js";

export interface ReaderPoolConfig extends TurnLimits {
  readonly rowsMax: number;
  readonly batchRows: number;
  /**
   * The largest result row, as text. It is limited because a row passes through the agent's main thread in one piece.
   */
  readonly rowBytesMax: number;
  /** The memory limit of one process. */
  readonly memoryBytesMax: number;
  /** The default deadline, which includes the wait for a process. */
  readonly deadlineMs: number;
  /**
   * The deadline for planning a schema change, which may have to test a new CHECK constraint on every row of a table.
   */
  readonly planDeadlineMs: number;
  /** A process that is not ready after this time is killed. */
  readonly startMs: number;
  /** A process is stopped after this time without work. The next query then waits for a new one to start. */
  readonly idleMs: number;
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
export type Rehearse = (
  statements: readonly Statement[],
  withinMs: number,
  signal: AbortSignal,
) => Promise<TrialResult>;

/** The use of one process, whose deadline and memory limit are enforced until `finish` returns it to the pool. */
interface Turn {
  readonly reader: Reader;
  readonly kill: (error: AppError) => void;
  readonly finish: () => void;
}

export interface QueryResult {
  readonly columns: readonly string[];
  /** The types of the columns, if the dialect reports them. */
  readonly types?: readonly string[];
  /** Row lines as NDJSON, in batches. When the consumer stops early, the process is free again. */
  readonly batches: AsyncGenerator<string, void, void>;
}

/** The name of a kind of work in error messages, and the hints for exceeding the deadline or the memory limit. */
type Work = Readonly<Record<"name" | "ifLate" | "ifLarge", string>>;

const QUERY: Work = {
  name: "the query",
  ifLate: "Narrow it, add an index, or ask for more time with ?timeout=SECONDS.",
  ifLarge: "Narrow it, or select rows instead of joining them into large values.",
};
const IN_STEPS = "Change the schema in several steps.";
const PLAN: Work = { name: "the plan", ifLate: IN_STEPS, ifLarge: IN_STEPS };

const WRITE: Work = {
  name: "the transaction, which changed nothing,",
  ifLate: "Add an index, split it, or select the keys with a query and write by key.",
  ifLarge: "Split it, or compute large values in your program.",
};

export class ReaderPool {
  readonly #path: string;
  readonly #config: ReaderPoolConfig;
  readonly #program: URL;
  readonly #turns: Turns;
  /** The idle processes, each with the timer that stops it. The most recently used process comes last. */
  readonly #idle = new Map<Reader, NodeJS.Timeout>();
  readonly #readers = new Set<Reader>();
  #isClosed = false;

  /** `program` is the module that each process runs, which must call `serveQueries`. */
  constructor(
    path: string,
    config: ReaderPoolConfig = defaultReaderPoolConfig,
    program = new URL("./reader.worker.js", import.meta.url),
  ) {
    this.#program = program;
    this.#path = path;
    this.#config = config;
    this.#turns = new Turns(config);
  }

  /**
   * Runs one SELECT. Throws `sql-not-allowed`, `sql-error`, `sql-deadline`, `sql-memory`, or `too-many` when the queue is full.
   * Reading the batches may throw the same.
   */
  async query(
    sql: string,
    params: readonly SqlValue[] | Readonly<Record<string, SqlValue>>,
    deadlineMs = this.#config.deadlineMs,
    requester = THE_AGENT,
  ): Promise<QueryResult> {
    const { reader, finish } = await this.#begin(QUERY, deadlineMs, requester);
    try {
      const reply = await reader.ask({ kind: "start", sql, params, mayReadSecrets: requester.mayReadSecrets });
      assert(reply.kind === "started", "a reader answers a query with its columns");
      const { columns, types } = reply;
      return { columns, ...(types && { types }), batches: batchesOf(reader, finish) };
    } catch (thrown) {
      finish();
      throw thrown;
    }
  }

  /**
   * Computes what a new schema would change. Throws like the database's `planChange`, and like `query` if it exceeds a
   * limit.
   */
  async plan(change: SchemaChange): Promise<PlannedSchema> {
    const { reader, finish } = await this.#begin(PLAN, this.#config.planDeadlineMs, THE_AGENT);
    try {
      const reply = await reader.ask({ kind: "plan", change });
      assert(reply.kind === "planned", "a reader answers a schema with its plan");
      return reply.planned;
    } finally {
      finish();
    }
  }

  /**
   * Reserves a process for a trial run. `write` is called only once the process is ready, so that other writes are not
   * blocked while it starts. Throws like `query` if it exceeds a limit.
   */
  async rehearsing<T>(write: (rehearse: Rehearse) => Promise<T>, requester = THE_AGENT): Promise<T> {
    const { reader, kill, finish } = await this.#begin(WRITE, this.#config.deadlineMs, requester);
    const rehearse: Rehearse = async (statements, withinMs, signal) => {
      const deadlineTimer = setTimeout(() => kill(tooLate(WRITE, `ran longer than ${withinMs} ms`)), withinMs);
      signal.addEventListener("abort", () => kill(signal.reason as AppError));
      try {
        const reply = await reader.ask({ kind: "rehearse", statements });
        assert(reply.kind === "rehearsed", "a reader answers a transaction with its rows");
        return reply.rehearsed;
      } finally {
        clearTimeout(deadlineTimer);
        // If the process was killed, wait until it has exited and so released its locks.
        await reader.settled();
      }
    };
    try {
      // An empty trial run makes the process load its code and the schema in advance.
      await reader.ask({ kind: "rehearse", statements: [] });
      return await write(rehearse);
    } finally {
      finish();
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#readers].map((reader) => reader.end(stopping())));
  }

  /**
   * Waits for the caller's turn, and for a process that is ready. The deadline and the caller's signal already apply to
   * this wait.
   */
  async #begin(work: Work, deadlineMs: number, { share, signal }: Requester): Promise<Turn> {
    const cancelled = (): AppError =>
      new AppError("sql-deadline", `${work.name} was cancelled`, { hint: "Send it again." });
    if (signal?.aborted === true) throw cancelled();
    const turnGranted = deferred();
    const workEnded = deferred();
    const leave = this.#turns.ask(share, turnGranted.resolve);
    const askedMs = monotonicMs();
    // `reader` is set once it is this work's turn, and `waitedMs` once that process is ready.
    let reader: Reader | undefined = undefined;
    let waitedMs: number | undefined = undefined;
    let failure: AppError | undefined;
    let isOver = false;
    let stopWatching = (): void => undefined;
    const end = (error: AppError | undefined): void => {
      if (isOver) return;
      isOver = true;
      failure = error;
      clearTimeout(deadline);
      stopWatching();
      signal?.removeEventListener("abort", onAbort);
      workEnded.resolve();
      // A process that was still starting has not begun the work, so the error is no reason to kill it.
      if (reader !== undefined) this.#takeBack(reader, waitedMs === undefined ? undefined : error);
      leave();
    };
    const throwIfOver = (): void => {
      if (this.#isClosed) end(stopping());
      if (failure !== undefined) throw failure;
    };
    const onAbort = (): void => end(cancelled());
    const deadline = setTimeout(() => end(pastDeadline(work, deadlineMs, reader !== undefined, waitedMs)), deadlineMs);
    signal?.addEventListener("abort", onAbort);
    await Promise.race([turnGranted.promise, workEnded.promise]);
    throwIfOver();
    reader = this.#take(work);
    await Promise.race([reader.started, workEnded.promise]).catch((thrown: unknown) => end(asAppError(thrown)));
    throwIfOver();
    waitedMs = monotonicMs() - askedMs;
    const { memoryBytesMax } = this.#config;
    stopWatching = watchMemory(reader.pid, memoryBytesMax, () => end(tooLarge(work, memoryBytesMax)));
    return { reader, kill: end, finish: () => end(undefined) };
  }

  /**
   * Picks an idle process, or starts one. It prefers a ready process, and among those the most recently used, so that
   * the others can time out.
   */
  #take(work: Work): Reader {
    const idle = [...this.#idle.keys()].filter(({ hasEnded }) => !hasEnded);
    const reader = idle.findLast(({ hasStarted }) => hasStarted) ?? idle[0] ?? this.#spawn(work);
    this.#removeFromIdle(reader);
    return reader;
  }

  /**
   * Returns a process to the pool. It is killed instead after an error, or if it retains much memory, which would count
   * against the next query.
   */
  #takeBack(reader: Reader, error: AppError | undefined): void {
    if (!this.#readers.has(reader)) return;
    const mustKill = error !== undefined || memoryBytes(reader.pid) > this.#config.memoryBytesMax / 2;
    if (mustKill) void reader.end(error ?? stopping());
    else this.#idle.set(reader, setTimeout(() => this.#endIdle(reader), this.#config.idleMs).unref());
  }

  #removeFromIdle(reader: Reader): void {
    clearTimeout(this.#idle.get(reader));
    this.#idle.delete(reader);
  }

  #endIdle(reader: Reader): void {
    this.#removeFromIdle(reader);
    void reader.end(stopping());
  }

  #spawn(work: Work): Reader {
    const { rowsMax, rowBytesMax, batchRows, startMs } = this.#config;
    const settings = { path: this.#path, rowsMax, rowBytesMax, batchRows, isForWrites: work === WRITE };
    const reader: Reader = new Reader(this.#program, settings, startMs, () => {
      this.#readers.delete(reader);
      this.#removeFromIdle(reader);
    });
    this.#readers.add(reader);
    return reader;
  }
}

/** `Promise.withResolvers`, which Node 20 lacks. */
function deferred(): { promise: Promise<void>; resolve: () => void } {
  let resolve = (): void => undefined;
  const promise = new Promise<void>((settle) => (resolve = settle));
  return { promise, resolve };
}

function stopping(): AppError {
  return new AppError("not-ready", "the agent is stopping");
}

function tooLate({ name, ifLate }: Work, what: string): AppError {
  return new AppError("sql-deadline", `${name} ${what}`, { hint: ifLate });
}

/**
 * Builds the error for a missed deadline, which blames the statement only if it ran for most of the time. `waitedMs` is
 * undefined if it never started.
 */
function pastDeadline(work: Work, deadlineMs: number, hasProcess: boolean, waitedMs: number | undefined): AppError {
  if (waitedMs !== undefined && waitedMs < deadlineMs / 2) return tooLate(work, `ran longer than ${deadlineMs} ms`);
  const whileWaiting = hasProcess
    ? `did not begin within ${deadlineMs} ms, because its process was still starting`
    : `waited behind other statements for ${deadlineMs} ms`;
  const what =
    waitedMs === undefined
      ? whileWaiting
      : `did not finish within ${deadlineMs} ms, of which it waited ${Math.round(waitedMs)} ms for a process`;
  return new AppError("sql-deadline", `${work.name} ${what}`, { hint: "Send it again, or ask another agent." });
}

function tooLarge({ name, ifLarge }: Work, bytesMax: number): AppError {
  return new AppError("sql-memory", `${name} needs more than ${bytesMax / 2 ** 20} MiB of memory`, { hint: ifLarge });
}

/** Streams a query's rows. The process is released even if the consumer stops before reading any. */
function batchesOf(reader: Reader, finish: () => void): AsyncGenerator<string, void, void> {
  const batches = readBatches(reader, finish);
  let hasBegun = false;
  const next = batches.next.bind(batches);
  const end = batches.return.bind(batches);
  batches.next = async () => {
    hasBegun = true;
    return next();
  };
  batches.return = async (value) => {
    if (!hasBegun) cancelAndRelease(reader, finish); // A generator that was never started runs no `finally` block.
    hasBegun = true;
    return end(value);
  };
  return batches;
}

async function* readBatches(reader: Reader, finish: () => void): AsyncGenerator<string, void, void> {
  let isLast = false;
  try {
    while (!isLast) {
      const reply = await reader.ask({ kind: "next" });
      if (reply.kind !== "rows") return;
      isLast = reply.isLast;
      if (reply.lines !== "") yield reply.lines;
    }
  } finally {
    if (isLast) finish();
    else cancelAndRelease(reader, finish);
  }
}

function cancelAndRelease(reader: Reader, finish: () => void): void {
  reader.cancel();
  finish();
}
