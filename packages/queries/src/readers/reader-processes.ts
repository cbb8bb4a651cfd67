/**
 * Starts, reuses and stops the child processes (_readers_) in which `ReaderPool` runs users' SQL. A process is started
 * when work finds no idle one, and is stopped after `idleMs` without work. The pool limits how many are in use.
 */
import type { AppError } from "@patina/base";
import { memoryBytes } from "./memory.ts";
import { Reader } from "./reader.ts";
import { stopping, type WorkKind, WRITE } from "./work-errors.ts";

export interface ProcessLimits {
  readonly rowsMax: number;
  readonly batchRows: number;
  /** The largest result row, as text. It is limited because a row passes through the main thread in one piece. */
  readonly rowBytesMax: number;
  /** The memory limit of one process. */
  readonly memoryBytesMax: number;
  /** A process that is not ready after this time is killed. */
  readonly startMs: number;
  /** A process is stopped after this time without work. The next query then waits for a new one to start. */
  readonly idleMs: number;
}

export class ReaderProcesses {
  readonly #databasePath: string;
  readonly #limits: ProcessLimits;
  readonly #program: URL;
  readonly #all = new Set<Reader>();
  /** The idle processes, each with the timer that stops it. The most recently used process comes last. */
  readonly #idle = new Map<Reader, NodeJS.Timeout>();

  constructor(databasePath: string, limits: ProcessLimits, program: URL) {
    this.#databasePath = databasePath;
    this.#limits = limits;
    this.#program = program;
  }

  /** Prefers a ready process, and among those the most recently used, so that the others can time out. */
  acquire(work: WorkKind): Reader {
    const idle = [...this.#idle.keys()].filter(({ hasEnded }) => !hasEnded);
    const ready = idle.findLast(({ hasStarted }) => hasStarted);
    const reader = ready ?? idle[0] ?? this.#spawn(work);
    this.#removeFromIdle(reader);
    return reader;
  }

  /** Makes a process idle. It is killed instead if it retains much memory, which would count against the next query. */
  release(reader: Reader): void {
    if (!this.#all.has(reader)) return;
    const { memoryBytesMax, idleMs } = this.#limits;
    if (memoryBytes(reader.pid) > memoryBytesMax / 2) void reader.kill(stopping());
    else this.#idle.set(reader, setTimeout(() => this.#stopIdle(reader), idleMs).unref());
  }

  /** Kills a busy process, whose work then fails with this error. */
  kill(reader: Reader, error: AppError): void {
    if (this.#all.has(reader)) void reader.kill(error);
  }

  killAll(): Promise<unknown> {
    return Promise.all([...this.#all].map((reader) => reader.kill(stopping())));
  }

  #spawn(work: WorkKind): Reader {
    const { rowsMax, rowBytesMax, batchRows, startMs } = this.#limits;
    // `isForWrites` only makes the process preload the code for writes. Any process can do any kind of work.
    const settings = { path: this.#databasePath, rowsMax, rowBytesMax, batchRows, isForWrites: work === WRITE };
    const onExit = (): void => {
      this.#all.delete(reader);
      this.#removeFromIdle(reader);
    };
    const reader = new Reader(this.#program, settings, startMs, onExit);
    this.#all.add(reader);
    return reader;
  }

  #stopIdle(reader: Reader): void {
    this.#removeFromIdle(reader);
    void reader.kill(stopping());
  }

  #removeFromIdle(reader: Reader): void {
    clearTimeout(this.#idle.get(reader));
    this.#idle.delete(reader);
  }
}
