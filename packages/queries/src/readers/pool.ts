/**
 * Runs users' queries and schema plans in a few separate processes with read-only connections. Work past its deadline or its memory
 * limit is ended by killing its process; the agent itself goes on.
 */
import { type ChildProcess, fork } from "node:child_process";
import { AppError, assert, type SqlValue } from "@patina/base";
import type { PlannedSchema, SchemaChange } from "@patina/store";
import { memoryBytes, watchMemory } from "./memory.js";
import type { ReaderReply, ReaderRequest, ReaderSettings } from "./protocol.js";

export interface ReaderPoolConfig {
  readonly workers: number;
  /** Further queries are refused. */
  readonly queriesQueuedMax: number;
  readonly rowsMax: number;
  readonly batchRows: number;
  /** One row of an answer, as text. It passes through the agent's main thread in one piece. */
  readonly rowBytesMax: number;
  /** The memory of one process. */
  readonly memoryBytesMax: number;
  readonly deadlineMs: number;
  /** A plan may have to try a new CHECK on every row of a table. */
  readonly planDeadlineMs: number;
}

export const defaultReaderPoolConfig: ReaderPoolConfig = {
  workers: 2,
  queriesQueuedMax: 256,
  rowsMax: 1_000_000,
  batchRows: 500,
  rowBytesMax: 16 << 20,
  memoryBytesMax: 256 << 20,
  deadlineMs: 10_000,
  planDeadlineMs: 120_000,
};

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

export class ReaderPool {
  readonly #path: string;
  readonly #config: ReaderPoolConfig;
  readonly #program: URL;
  readonly #idle: Reader[] = [];
  readonly #all = new Set<Reader>();
  readonly #waiting: ((reader: Reader) => void)[] = [];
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
  }

  /**
   * Runs one SELECT. Throws `sql-not-allowed`, `sql-error`, `sql-deadline`, `sql-memory`, or `too-many` when the queue is full.
   * Reading the batches may throw the same. `signal` ends the query like its deadline.
   */
  async query(
    sql: string,
    params: readonly SqlValue[] | Readonly<Record<string, SqlValue>>,
    deadlineMs = this.#config.deadlineMs,
    signal?: AbortSignal,
  ): Promise<QueryResult> {
    const reader = await this.#acquire();
    const finish = this.#supervise(reader, QUERY, deadlineMs, signal);
    try {
      const reply = await reader.ask({ kind: "start", sql, params });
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
    const reader = await this.#acquire();
    const finish = this.#supervise(reader, PLAN, this.#config.planDeadlineMs);
    try {
      const reply = await reader.ask({ kind: "plan", change });
      assert(reply.kind === "planned", "a reader answers a schema with its plan");
      return reply.planned;
    } finally {
      finish();
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all([...this.#all].map((reader) => reader.end(new AppError("not-ready", "the agent is stopping"))));
  }

  async #acquire(): Promise<Reader> {
    if (this.#isClosed) throw new AppError("not-ready", "the agent is stopping");
    const reader = this.#idle.pop() ?? (this.#all.size < this.#config.workers ? this.#spawn() : undefined);
    if (reader !== undefined) return reader;
    if (this.#waiting.length >= this.#config.queriesQueuedMax) {
      throw new AppError("too-many", `${this.#waiting.length} queries are already waiting`, {
        hint: "Retry more slowly.",
      });
    }
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #release(reader: Reader): void {
    if (!this.#all.has(reader)) return; // The process was killed at a limit, and has been replaced.
    const next = this.#waiting.shift();
    if (next === undefined) this.#idle.push(reader);
    else next(reader);
  }

  /** Holds the process to its limits until the returned function gives it back. */
  #supervise(reader: Reader, work: Work, deadlineMs: number, signal?: AbortSignal): () => void {
    const { memoryBytesMax } = this.#config;
    const kill = (code: AppError["code"], what: string, hint: string): void => {
      stopWatching();
      this.#replace(reader, new AppError(code, `${work.name} ${what}`, { hint }));
    };
    const onLarge = (): void =>
      kill("sql-memory", `needs more than ${memoryBytesMax / 2 ** 20} MiB of memory`, work.ifLarge);
    const onAbort = (): void => kill("sql-deadline", "was cancelled", "Send it again.");
    const stopWatching = watchMemory(reader.pid, memoryBytesMax, onLarge);
    const deadline = setTimeout(
      () => kill("sql-deadline", `ran longer than ${deadlineMs} ms`, work.ifLate),
      deadlineMs,
    );
    signal?.addEventListener("abort", onAbort);
    if (signal?.aborted === true) onAbort();
    return () => {
      clearTimeout(deadline);
      stopWatching();
      signal?.removeEventListener("abort", onAbort);
      // Memory that a process keeps would count against the next query.
      if (memoryBytes(reader.pid) > memoryBytesMax / 2) onLarge();
      else this.#release(reader);
    };
  }

  #replace(reader: Reader, error: AppError): void {
    if (!this.#all.delete(reader)) return;
    void reader.end(error);
    this.#serveNext();
  }

  /** A process has died: another one starts if queries wait, or with the next query. */
  #onGone(reader: Reader): void {
    if (!this.#all.delete(reader)) return; // It has already been replaced.
    const at = this.#idle.indexOf(reader);
    if (at !== -1) this.#idle.splice(at, 1);
    this.#serveNext();
  }

  #serveNext(): void {
    const next = this.#isClosed ? undefined : this.#waiting.shift();
    next?.(this.#spawn());
  }

  #spawn(): Reader {
    const { rowsMax, rowBytesMax, batchRows } = this.#config;
    const settings = { path: this.#path, rowsMax, rowBytesMax, batchRows };
    const reader: Reader = new Reader(this.#program, settings, () => this.#onGone(reader));
    this.#all.add(reader);
    return reader;
  }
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

/** One process, which runs one query at a time. */
class Reader {
  readonly #process: ChildProcess;
  #pending: { resolve: (reply: ReaderReply) => void; reject: (error: Error) => void } | undefined;
  #ended: AppError | undefined;
  readonly #gone: Promise<void>;
  #isGone = false;

  constructor(program: URL, settings: ReaderSettings, onGone: () => void) {
    this.#process = fork(program, {
      serialization: "advanced",
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    // A child that inherits a pipe makes it blocking for the agent, too.
    this.#process.stderr?.on("data", (text: Buffer) => process.stderr.write(text));
    this.#process.on("message", (reply) => this.#onReply(reply as ReaderReply));
    this.#gone = new Promise((resolve) => {
      const gone = (why: string): void => {
        this.#isGone = true;
        resolve();
        void this.end(new AppError("internal", `a reader process ended unexpectedly (${why})`, { hint: "Ask again." }));
        onGone();
      };
      this.#process.on("exit", (status, signal) => gone(signal ?? `status ${status}`));
      this.#process.on("error", (thrown) => gone(thrown.message)); // The process never started, so no `exit` event follows.
    });
    this.#send({ kind: "open", settings });
  }

  get pid(): number | undefined {
    return this.#process.pid;
  }

  async ask(request: ReaderRequest): Promise<ReaderReply> {
    if (this.#ended !== undefined) throw this.#ended;
    return new Promise((resolve, reject) => {
      this.#pending = { resolve, reject };
      this.#send(request);
    });
  }

  cancel(): void {
    if (this.#ended === undefined) this.#send({ kind: "cancel" });
  }

  /** Kills the process. Its caller gets the first reason. */
  async end(error: AppError): Promise<void> {
    this.#ended ??= error;
    this.#pending?.reject(this.#ended);
    this.#pending = undefined;
    if (this.#isGone) return;
    this.#process.kill("SIGKILL");
    await this.#gone;
  }

  /** A message fails only while the process ends, and `exit` follows. */
  #send(request: ReaderRequest): void {
    this.#process.send(request, () => undefined);
  }

  #onReply(reply: ReaderReply): void {
    const pending = this.#pending;
    this.#pending = undefined;
    if (reply.kind !== "failed") return pending?.resolve(reply);
    const hint = reply.hint === undefined ? {} : { hint: reply.hint };
    pending?.reject(new AppError(reply.code, reply.message, { ...hint, details: reply.details }));
  }
}
