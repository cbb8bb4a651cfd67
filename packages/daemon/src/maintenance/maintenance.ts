/**
 * Schedules slow work on the SQLite file, and runs it in background threads (`maintenance.worker.ts`), so that the main
 * thread does not wait for the disk. The main job is to keep the write-ahead log short, in two steps: the log's pages
 * are _written back_ to the database while writes continue, and then writes pause briefly while the log _starts over_
 * from its beginning. A second thread checks the stored rows for damage on request.
 */
import { statSync } from "node:fs";
import { Database } from "@patina/sqlite";
import type { Bucket, ScrubFinding } from "@patina/database";
import { type everySeconds, everySecondsWithoutOverlap, RpcWorker, type Stop } from "@patina/system";
import type { MaintenanceData, MaintenanceRequest, WrittenBack } from "./protocol.js";

/** When no writes are arriving, the log is written back if at least this many bytes are pending. */
const QUIET_FROM_BYTES = 4 << 20;
/**
 * During constant writes, the log starts over when it reaches this share of `walLongBytes`: 32 MiB. Waiting that long saves disk writes,
 * since a page that changes often is written back once. A missed restart would enlarge the file, which shrinks only after writes stop.
 */
const START_OVER_AT_SHARE = 1 / 8;
/**
 * A log file above this size is truncated as soon as possible, long before the database rejects writes (`walBytesMax`).
 */
const WAL_LONG_BYTES = 256 << 20;

/**
 * A log file larger than `fromBytes` is truncated after `afterSeconds` without a write. A smaller file is kept, because
 * a commit is faster if the file need not grow.
 */
const SHRINK = { afterSeconds: 60, fromBytes: 16 << 20 };

export interface MaintenanceOptions {
  /** Pauses this process's writes while `during` runs. Otherwise they would block the main thread inside SQLite. */
  readonly holdWrites?: (during: () => Promise<unknown>) => Promise<unknown>;
  /**
   * Returns true while the disk may have lost pages of the log. Writing back verifies nothing, so it would then copy
   * damaged pages into the database.
   */
  readonly isPaused?: () => boolean;
  readonly walLongBytes?: number;
  readonly repeat?: typeof everySeconds;
}

export class Maintenance {
  readonly #thread: RpcWorker<MaintenanceRequest>;
  /** A second thread for requests that read whole tables, so that the first thread can keep the log short meanwhile. */
  #checkThread: RpcWorker<MaintenanceRequest> | undefined;
  readonly #startCheckThread: () => RpcWorker<MaintenanceRequest>;
  readonly #holdWrites: NonNullable<MaintenanceOptions["holdWrites"]>;
  readonly #isPaused: () => boolean;
  readonly #path: string;
  readonly #walLongBytes: number;
  readonly #stopTicking: Stop;
  /**
   * A connection with which the main thread reads the log's length, so that it wakes the other thread only if there is
   * work.
   */
  #db: Database | undefined;
  #pageBytes: number | undefined;
  #pagesAtLastTick = 0;
  /** For how many ticks in a row the log's length has not changed. */
  #quietSeconds = 0;
  #isClosed = false;

  constructor(path: string, { holdWrites, isPaused, walLongBytes = WAL_LONG_BYTES, repeat }: MaintenanceOptions = {}) {
    const program = new URL("./maintenance.worker.js", import.meta.url);
    const data: MaintenanceData = { path };
    const start = (what: string): RpcWorker<MaintenanceRequest> => new RpcWorker(program, data, what);
    this.#holdWrites = holdWrites ?? (async (during) => during());
    this.#thread = start("maintenance");
    this.#startCheckThread = () => start("checking");
    this.#isPaused = isPaused ?? (() => false);
    this.#path = path;
    this.#walLongBytes = walLongBytes;
    // Errors are ignored. If the database was busy, the next tick does the work.
    const tick = async (): Promise<void> =>
      this.#isPaused() ? undefined : this.#shortenLogIfDue().catch(() => undefined);
    this.#stopTicking = everySecondsWithoutOverlap(1, tick, repeat);
  }

  /** Recomputes every row's hash. No findings means that the file matches its digest. */
  async scrub(): Promise<readonly ScrubFinding[]> {
    return ((await this.#check({ kind: "scrub" })) as { findings: readonly ScrubFinding[] }).findings;
  }

  /** The rows of one bucket and their digest. */
  async readBucket(table: string, bucket: number): Promise<Bucket> {
    return (await this.#check({ kind: "read-bucket", table, bucket })) as Bucket;
  }

  /**
   * Writes back and restarts the log of another SQLite file, so that its writer never has to sync. That writer must
   * pause meanwhile.
   */
  async restartLogOf(path: string): Promise<void> {
    await this.#thread.ask({ kind: "start-over-other", path });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopTicking();
    this.#db?.close();
    await Promise.all([this.#thread.close(), this.#checkThread?.close()]);
  }

  async #check(request: MaintenanceRequest): Promise<unknown> {
    if (this.#isClosed) return this.#thread.ask(request); // The closed thread returns the error.
    return (this.#checkThread ??= this.#startCheckThread()).ask(request);
  }

  async #shortenLogIfDue(): Promise<void> {
    const isDue = this.#isDue();
    const shouldShrink = this.#quietSeconds >= SHRINK.afterSeconds && this.#logFileBytes() > SHRINK.fromBytes;
    if (!isDue && !shouldShrink) return;
    if (shouldShrink) this.#quietSeconds = 0;
    const { mustStartOver } = (await this.#thread.ask({ kind: "write-back" })) as WrittenBack;
    const truncates = shouldShrink || this.#logFileBytes() > this.#walLongBytes;
    // Check `isPaused` again, because a sync may have failed while this call waited for writes to pause.
    const startOver = async (): Promise<unknown> =>
      this.#isPaused() || this.#thread.ask({ kind: "start-over", truncates });
    if (mustStartOver) await this.#holdWrites(startOver);
  }

  /** Whether the log should be written back now. It also updates `#quietSeconds`, so it must run once per tick. */
  #isDue(): boolean {
    this.#db ??= new Database(this.#path, { fileMustExist: true, timeout: 0 });
    // `NOOP` only reports how many pages the log has, and how many of them have been written back.
    const [state] = this.#db.pragma("wal_checkpoint(NOOP)") as { log: number; checkpointed: number }[];
    const { log: pages = 0, checkpointed = 0 } = state ?? {};
    const isQuiet = pages === this.#pagesAtLastTick;
    this.#pagesAtLastTick = pages;
    this.#quietSeconds = isQuiet ? this.#quietSeconds + 1 : 0;
    if (this.#logFileBytes() > this.#walLongBytes) return true;
    const pageBytes = (this.#pageBytes ??= this.#db.pragma("page_size", { simple: true }) as number);
    if (isQuiet) return (pages - checkpointed) * pageBytes >= QUIET_FROM_BYTES;
    return pages * pageBytes > this.#walLongBytes * START_OVER_AT_SHARE;
  }

  #logFileBytes(): number {
    return statSync(`${this.#path}-wal`, { throwIfNoEntry: false })?.size ?? 0;
  }
}
