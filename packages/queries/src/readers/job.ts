/**
 * An agent runs users' SQL in a pool of child processes (_readers_). A job supervises one piece of that work, such as a
 * query, and cleans up after it exactly once. It is `queued` until it may have a process, `starting` until that process
 * is ready, and then `running`. At any stage, the deadline or the caller's signal can make it fail.
 *
 * A failure kills the process only if the job is running. A process that is still starting is kept for the next job.
 * Otherwise a caller whose timeout is shorter than a process's start would never get a result.
 */
import type { AppError } from "@patina/base";
import { watchMemory } from "./memory.ts";
import type { ReaderProcesses } from "./reader-processes.ts";
import type { Reader } from "./reader.ts";
import { cancelled, ranTooLong, tooLarge, waitedTooLong, type WorkKind } from "./work-errors.ts";

interface JobOptions {
  readonly work: WorkKind;
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
  readonly processes: ReaderProcesses;
  /** Gives up the job's place in the pool's queue, so that the next job can start. */
  readonly leaveQueue: () => void;
}

type Stage =
  | { kind: "queued" }
  | { kind: "starting"; reader: Reader }
  | { kind: "running"; reader: Reader; waitedMs: number; stopWatchingMemory: () => void };

export class Job {
  readonly #options: JobOptions;
  readonly #ended = Promise.withResolvers<void>();
  readonly #deadlineTimer: NodeJS.Timeout;
  readonly #onAbort = (): void => this.fail(cancelled(this.#options.work));
  #stage: Stage = { kind: "queued" };
  #hasEnded = false;
  #failure: AppError | undefined;

  constructor(options: JobOptions) {
    this.#options = options;
    this.#deadlineTimer = setTimeout(() => this.fail(this.#deadlineError()), options.deadlineMs);
    options.signal?.addEventListener("abort", this.#onAbort);
  }

  /** Resolves when the job has finished or failed. */
  get ended(): Promise<void> {
    return this.#ended.promise;
  }

  acquireProcess(): Reader {
    const reader = this.#options.processes.acquire(this.#options.work);
    this.#stage = { kind: "starting", reader };
    return reader;
  }

  /** `waitedMs` is how long the first two stages took. */
  startRunning(reader: Reader, waitedMs: number, memoryBytesMax: number): void {
    const onExceeded = (): void => this.fail(tooLarge(this.#options.work, memoryBytesMax));
    const stopWatchingMemory = watchMemory(reader.pid, memoryBytesMax, onExceeded);
    this.#stage = { kind: "running", reader, waitedMs, stopWatchingMemory };
  }

  throwIfFailed(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  fail(error: AppError): void {
    if (this.#hasEnded) return;
    this.#failure = error;
    this.finish();
  }

  finish(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    const { signal, processes, leaveQueue } = this.#options;
    const stage = this.#stage;
    clearTimeout(this.#deadlineTimer);
    if (stage.kind === "running") stage.stopWatchingMemory();
    signal?.removeEventListener("abort", this.#onAbort);
    this.#ended.resolve();
    if (stage.kind === "running" && this.#failure !== undefined) processes.kill(stage.reader, this.#failure);
    else if (stage.kind !== "queued") processes.release(stage.reader);
    leaveQueue();
  }

  /** Blames the statement only if it ran for most of the time. */
  #deadlineError(): AppError {
    const { work, deadlineMs } = this.#options;
    const stage = this.#stage;
    if (stage.kind === "queued") return waitedTooLong(work, `waited behind other statements for ${deadlineMs} ms`);
    if (stage.kind === "starting") {
      return waitedTooLong(work, `did not begin within ${deadlineMs} ms, because its process was still starting`);
    }
    if (stage.waitedMs < deadlineMs / 2) return ranTooLong(work, deadlineMs);
    const waited = Math.round(stage.waitedMs);
    return waitedTooLong(work, `did not finish within ${deadlineMs} ms, of which it waited ${waited} ms for a process`);
  }
}
