/** The maintenance thread: keeps the write-ahead log short without blocking writers, and checks the stored data. */
import { statSync } from "node:fs";
import { Database } from "@patina/sqlite";
import type { Bucket, ScrubFinding } from "@patina/store";
import { type everySeconds, everySecondsAlone, RpcWorker, type Stop } from "@patina/system";
import type { MaintenanceData, MaintenanceRequest, WrittenBack } from "./protocol.js";

/** Once writes pause, the log is written back if it has this much. The next commit then starts it over, and waits for the disk. */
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
  /** Pauses the writes of this process until the returned function is called. Otherwise they would block inside SQLite. */
  readonly holdWrites?: () => () => void;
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
  readonly #holdWrites: () => () => void;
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
    const data: MaintenanceData = { path, walLongBytes, startOverBytes: walLongBytes * START_OVER_AT_SHARE };
    const start = (what: string): RpcWorker<MaintenanceRequest> => new RpcWorker(program, data, what);
    this.#holdWrites = holdWrites ?? (() => () => undefined);
    this.#thread = start("maintenance");
    this.#startChecks = () => start("checking");
    this.#path = path;
    this.#walLongBytes = walLongBytes;
    // If the database was busy, the next look does the work.
    const look = async (): Promise<void> => (isPaused?.() === true ? undefined : this.#look().catch(() => undefined));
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
    if (!this.#isDue()) {
      const isWasted = this.#quietSeconds >= SHRINK.afterSeconds && this.#fileBytes() > SHRINK.fromBytes;
      if (!isWasted) return;
      this.#quietSeconds = 0;
      return void (await this.#thread.ask({ kind: "shrink" }));
    }
    const { mustStartOver } = (await this.#thread.ask({ kind: "write-back" })) as WrittenBack;
    if (!mustStartOver) return;
    const goOn = this.#holdWrites();
    await this.#thread.ask({ kind: "start-over" }).finally(goOn);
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
