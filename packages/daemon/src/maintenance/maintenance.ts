/** The maintenance thread: keeps the write-ahead log short without blocking writers, and checks the stored data. */
import { statSync } from "node:fs";
import { Database } from "@patina/sqlite";
import type { Bucket, ScrubFinding } from "@patina/database";
import { type everySeconds, everySecondsAlone, RpcWorker, type Stop } from "@patina/system";
import type { MaintenanceData, MaintenanceRequest, WrittenBack } from "./protocol.js";

/** Once writes pause, the log is written back if it has this much. */
const QUIET_FROM_BYTES = 4 << 20;
/**
 * During constant writes, the log starts over when it reaches this share of `walLongBytes`: 32 MiB. Waiting that long saves disk writes,
 * since a page that changes often is written back once. A missed restart would enlarge the file, which shrinks only after writes stop.
 */
const START_OVER_AT_SHARE = 1 / 8;
/** A longer log is truncated as soon as possible, long before the store refuses writes (`walBytesMax`). */
const WAL_LONG_BYTES = 256 << 20;

/** A long file is cut after so many seconds without a write. A short one stays, since commits into used space are faster. */
const SHRINK = { afterSeconds: 60, fromBytes: 16 << 20 };

export interface MaintenanceOptions {
  /** Pauses the writes of this process during some work. Otherwise they would block inside SQLite. */
  readonly holdWrites?: (during: () => Promise<unknown>) => Promise<unknown>;
  /** True while the disk may have lost pages of the log. They must not reach the database, since writing back checks nothing. */
  readonly isPaused?: () => boolean;
  readonly walLongBytes?: number;
  readonly repeat?: typeof everySeconds;
}

export class Maintenance {
  readonly #thread: RpcWorker<MaintenanceRequest>;
  /** A thread for requests that read whole tables, so that the log is kept short meanwhile. */
  #checks: RpcWorker<MaintenanceRequest> | undefined;
  readonly #startChecks: () => RpcWorker<MaintenanceRequest>;
  readonly #holdWrites: NonNullable<MaintenanceOptions["holdWrites"]>;
  readonly #isPaused: () => boolean;
  readonly #path: string;
  readonly #walLongBytes: number;
  readonly #stopLooking: Stop;
  /** Reads the length of the log, so that the thread runs only when it has work. */
  #db: Database | undefined;
  #pageBytes: number | undefined;
  #pagesBefore = 0;
  #quietSeconds = 0;
  #isClosed = false;

  constructor(path: string, { holdWrites, isPaused, walLongBytes = WAL_LONG_BYTES, repeat }: MaintenanceOptions = {}) {
    const program = new URL("./maintenance.worker.js", import.meta.url);
    const data: MaintenanceData = { path };
    const start = (what: string): RpcWorker<MaintenanceRequest> => new RpcWorker(program, data, what);
    this.#holdWrites = holdWrites ?? (async (during) => during());
    this.#thread = start("maintenance");
    this.#startChecks = () => start("checking");
    this.#isPaused = isPaused ?? (() => false);
    this.#path = path;
    this.#walLongBytes = walLongBytes;
    // If the database was busy, the next look does the work.
    const look = async (): Promise<void> => (this.#isPaused() ? undefined : this.#look().catch(() => undefined));
    this.#stopLooking = everySecondsAlone(1, look, repeat);
  }

  /** Recomputes every row's hash. No findings means that the file matches its digest. */
  async scrub(): Promise<readonly ScrubFinding[]> {
    return ((await this.#check({ kind: "scrub" })) as { findings: readonly ScrubFinding[] }).findings;
  }

  /** The rows of one bucket and their digest. */
  async readBucket(table: string, bucket: number): Promise<Bucket> {
    return (await this.#check({ kind: "read-bucket", table, bucket })) as Bucket;
  }

  /** Writes back the log of another database and starts it over, so that its writer never syncs. That writer must pause meanwhile. */
  async restartLogOf(path: string): Promise<void> {
    await this.#thread.ask({ kind: "start-over-other", path });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopLooking();
    this.#db?.close();
    await Promise.all([this.#thread.close(), this.#checks?.close()]);
  }

  async #check(request: MaintenanceRequest): Promise<unknown> {
    if (this.#isClosed) return this.#thread.ask(request); // The closed thread returns the error.
    return (this.#checks ??= this.#startChecks()).ask(request);
  }

  async #look(): Promise<void> {
    const isDue = this.#isDue();
    const isWasted = this.#quietSeconds >= SHRINK.afterSeconds && this.#fileBytes() > SHRINK.fromBytes;
    if (!isDue && !isWasted) return;
    if (isWasted) this.#quietSeconds = 0;
    const { mustStartOver } = (await this.#thread.ask({ kind: "write-back" })) as WrittenBack;
    const truncates = isWasted || this.#fileBytes() > this.#walLongBytes;
    // A sync may have failed during the wait for the hold.
    const startOver = async (): Promise<unknown> =>
      this.#isPaused() || this.#thread.ask({ kind: "start-over", truncates });
    if (mustStartOver) await this.#holdWrites(startOver);
  }

  #isDue(): boolean {
    this.#db ??= new Database(this.#path, { fileMustExist: true, timeout: 0 });
    const [state] = this.#db.pragma("wal_checkpoint(NOOP)") as { log: number; checkpointed: number }[];
    const { log: pages = 0, checkpointed = 0 } = state ?? {};
    const isQuiet = pages === this.#pagesBefore;
    this.#pagesBefore = pages;
    this.#quietSeconds = isQuiet ? this.#quietSeconds + 1 : 0;
    if (this.#fileBytes() > this.#walLongBytes) return true;
    const pageBytes = (this.#pageBytes ??= this.#db.pragma("page_size", { simple: true }) as number);
    if (isQuiet) return (pages - checkpointed) * pageBytes >= QUIET_FROM_BYTES;
    return pages * pageBytes > this.#walLongBytes * START_OVER_AT_SHARE;
  }

  #fileBytes(): number {
    return statSync(`${this.#path}-wal`, { throwIfNoEntry: false })?.size ?? 0;
  }
}
