/**
 * Runs users' queries, schema plans and costly writes in a few separate processes. Work past its deadline or its memory limit, and
 * work whose caller has left, is ended by killing its process; the agent itself goes on. A process that is still starting has not
 * been given any work, so it stays for the next caller. Otherwise a caller with a short timeout would never get an answer.
 */
import { AppError, asAppError, assert, type SqlValue, type Statement } from "@patina/base";
import type { PlannedSchema, Rehearsed, SchemaChange } from "@patina/database";
import { monotonicMs } from "@patina/system";
import { memoryBytes, watchMemory } from "./memory.js";
import { Reader } from "./reader.js";
import { type TurnLimits, Turns } from "./turns.js";

export interface ReaderPoolConfig extends TurnLimits {
  readonly rowsMax: number;
  readonly batchRows: number;
  /** One row of an answer, as text. It passes through the agent's main thread in one piece. */
  readonly rowBytesMax: number;
  /** The memory of one process. */
  readonly memoryBytesMax: number;
  /** Deadlines include the wait for a process. */
  readonly deadlineMs: number;
  /** A plan may have to try a new CHECK on every row of a table. */
  readonly planDeadlineMs: number;
  /** A process that is not ready after this time is killed. */
  readonly startMs: number;
  /** A process ends after this time without work. The next query waits for a new one to start. */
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

/** For whom work is done. */
export interface Asker {
  /** Work with the same share comes from one caller. */
  readonly share: string;
  /** Ends the work. */
  readonly signal?: AbortSignal;
  readonly mayReadSecrets: boolean;
}

const THE_AGENT: Asker = { share: "", mayReadSecrets: false };

/** Runs the statements in the process and undoes them. When it has settled, the process holds no lock. `signal` kills the process. */
export type Rehearse = (statements: readonly Statement[], withinMs: number, signal: AbortSignal) => Promise<Rehearsed>;

/** A process that is held to its limits until `finish` gives it back. */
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

/** How errors name a kind of work, and their hints. */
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
  /** With the timers that end them. The process used last comes last. */
  readonly #idle = new Map<Reader, NodeJS.Timeout>();
  readonly #all = new Set<Reader>();
  #isClosed = false;

  /** `program` calls `serveQueries`. */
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
    asker = THE_AGENT,
  ): Promise<QueryResult> {
    const { reader, finish } = await this.#begin(QUERY, deadlineMs, asker);
    try {
      const reply = await reader.ask({ kind: "start", sql, params, mayReadSecrets: asker.mayReadSecrets });
      assert(reply.kind === "started", "a reader answers a query with its columns");
      const { columns, types } = reply;
      return { columns, ...(types && { types }), batches: batchesOf(reader, finish) };
    } catch (thrown) {
      finish();
      throw thrown;
    }
  }

  /** What a schema would change. Throws like `planChange` of the store, and like `query` at a limit. */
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

  /** Calls `write` once a process is ready, so that no other write waits for its start. Throws like `query` at a limit. */
  async rehearsing<T>(write: (rehearse: Rehearse) => Promise<T>, asker = THE_AGENT): Promise<T> {
    const { reader, kill, finish } = await this.#begin(WRITE, this.#config.deadlineMs, asker);
    const rehearse: Rehearse = async (statements, withinMs, signal) => {
      const late = setTimeout(() => kill(tooLate(WRITE, `ran longer than ${withinMs} ms`)), withinMs);
      signal.addEventListener("abort", () => kill(signal.reason as AppError));
      try {
        const reply = await reader.ask({ kind: "rehearse", statements });
        assert(reply.kind === "rehearsed", "a reader answers a transaction with its rows");
        return reply.rehearsed;
      } finally {
        clearTimeout(late);
        await reader.settled();
      }
    };
    try {
      await reader.ask({ kind: "rehearse", statements: [] });
      return await write(rehearse);
    } finally {
      finish();
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#all].map((reader) => reader.end(stopping())));
  }

  /** Waits for a turn, and for a process that has started. The deadline and the caller's signal count from now on. */
  async #begin(work: Work, deadlineMs: number, { share, signal }: Asker): Promise<Turn> {
    const cancelled = (): AppError =>
      new AppError("sql-deadline", `${work.name} was cancelled`, { hint: "Send it again." });
    if (signal?.aborted === true) throw cancelled();
    const [granted, ended] = [deferred(), deferred()];
    const leave = this.#turns.ask(share, granted.resolve);
    const askedMs = monotonicMs();
    // The work has a process once it has its turn, and a waiting time once that process has started.
    let [reader, waitedMs]: [Reader | undefined, number | undefined] = [undefined, undefined];
    let failure: AppError | undefined;
    let isOver = false;
    let stopWatching = (): void => undefined;
    const end = (error: AppError | undefined): void => {
      if (isOver) return;
      [isOver, failure] = [true, error];
      clearTimeout(deadline);
      stopWatching();
      signal?.removeEventListener("abort", onAbort);
      ended.resolve();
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
    await Promise.race([granted.promise, ended.promise]);
    throwIfOver();
    reader = this.#take(work);
    await Promise.race([reader.started, ended.promise]).catch((thrown: unknown) => end(asAppError(thrown)));
    throwIfOver();
    waitedMs = monotonicMs() - askedMs;
    const { memoryBytesMax } = this.#config;
    stopWatching = watchMemory(reader.pid, memoryBytesMax, () => end(tooLarge(work, memoryBytesMax)));
    return { reader, kill: end, finish: () => end(undefined) };
  }

  /** Prefers a process that is ready, and of those the one that was used last, so that the others can end. */
  #take(work: Work): Reader {
    const idle = [...this.#idle.keys()].filter(({ hasEnded }) => !hasEnded);
    const reader = idle.findLast(({ hasStarted }) => hasStarted) ?? idle[0] ?? this.#spawn(work);
    this.#wake(reader);
    return reader;
  }

  /** With an error the process is killed. So is one that keeps much memory, which would count against the next query. */
  #takeBack(reader: Reader, error: AppError | undefined): void {
    if (!this.#all.has(reader)) return;
    const isSpent = error !== undefined || memoryBytes(reader.pid) > this.#config.memoryBytesMax / 2;
    if (isSpent) void reader.end(error ?? stopping());
    else this.#idle.set(reader, setTimeout(() => this.#endIdle(reader), this.#config.idleMs).unref());
  }

  #wake(reader: Reader): void {
    clearTimeout(this.#idle.get(reader));
    this.#idle.delete(reader);
  }

  #endIdle(reader: Reader): void {
    this.#wake(reader);
    void reader.end(stopping());
  }

  #spawn(work: Work): Reader {
    const { rowsMax, rowBytesMax, batchRows, startMs } = this.#config;
    const settings = { path: this.#path, rowsMax, rowBytesMax, batchRows, isForWrites: work === WRITE };
    const reader: Reader = new Reader(this.#program, settings, startMs, () => {
      this.#all.delete(reader);
      this.#wake(reader);
    });
    this.#all.add(reader);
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

/** Blames the statement only if it had most of the time. `waitedMs` is undefined while the work still waits. */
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

/** The rest of the rows. The process is freed even if the consumer never starts reading. */
function batchesOf(reader: Reader, finish: () => void): AsyncGenerator<string, void, void> {
  const batches = read(reader, finish);
  let hasBegun = false;
  const next = batches.next.bind(batches);
  const end = batches.return.bind(batches);
  batches.next = async () => {
    hasBegun = true;
    return next();
  };
  batches.return = async (value) => {
    if (!hasBegun) giveBack(reader, finish); // A generator that was never started runs no `finally` block.
    hasBegun = true;
    return end(value);
  };
  return batches;
}

async function* read(reader: Reader, finish: () => void): AsyncGenerator<string, void, void> {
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
    else giveBack(reader, finish);
  }
}

function giveBack(reader: Reader, finish: () => void): void {
  reader.cancel();
  finish();
}
