/**
 * Schedules slow work on the SQLite file, and runs it in background threads (`maintenance.worker.ts`), so that the main
 * thread does not wait for the disk. The main job is to keep the write-ahead log short, in two steps: the log's pages
 * are _written back_ to the database while writes continue, and then writes pause briefly while the log _starts over_
 * from its beginning. A second thread checks the stored rows for damage on request.
 */
import type { Bucket, ScrubFinding } from "@patina/database";
import { type everySeconds, everySecondsWithoutOverlap, RpcWorker, type Stop } from "@patina/system";
import type { MaintenanceData, MaintenanceRequest, WrittenBack } from "./protocol.js";
import { WalMonitor } from "./wal-monitor.js";

/**
 * A log file above this size is truncated as soon as possible, long before the database rejects writes (`walBytesMax`).
 */
const WAL_LONG_BYTES = 256 << 20;

export interface MaintenanceOptions {
  /** Pauses this process's writes while `during` runs. Otherwise they would block the main thread inside SQLite. */
  readonly holdWrites?: (during: () => Promise<unknown>) => Promise<unknown>;
  /**
   * Returns true after a failed sync, when the disk may have lost pages of the log. All work on the log then stops,
   * because writing back verifies nothing, and would copy damaged pages into the database.
   */
  readonly isPaused?: () => boolean;
  readonly walLongBytes?: number;
  /** Replaces the timer that checks the log every second. */
  readonly repeat?: typeof everySeconds;
}

export class Maintenance {
  readonly #logThread: RpcWorker<MaintenanceRequest>;
  /** A second thread for requests that read whole tables, so that the first thread can keep the log short meanwhile. */
  #checkThread: RpcWorker<MaintenanceRequest> | undefined;
  readonly #startCheckThread: () => RpcWorker<MaintenanceRequest>;
  readonly #holdWrites: NonNullable<MaintenanceOptions["holdWrites"]>;
  readonly #mayLogBeDamaged: () => boolean;
  readonly #walMonitor: WalMonitor;
  readonly #stopTicking: Stop;
  #isClosed = false;

  constructor(path: string, { holdWrites, isPaused, walLongBytes = WAL_LONG_BYTES, repeat }: MaintenanceOptions = {}) {
    const program = new URL("./maintenance.worker.js", import.meta.url);
    const data: MaintenanceData = { path };
    const start = (what: string): RpcWorker<MaintenanceRequest> => new RpcWorker(program, data, what);
    this.#holdWrites = holdWrites ?? (async (during) => during());
    this.#logThread = start("maintenance");
    this.#startCheckThread = () => start("checking");
    this.#mayLogBeDamaged = isPaused ?? (() => false);
    this.#walMonitor = new WalMonitor(path, walLongBytes);
    // Errors are ignored. If the database was busy, the next tick does the work.
    const tick = async (): Promise<void> =>
      this.#mayLogBeDamaged() ? undefined : this.#shortenLogIfDue().catch(() => undefined);
    this.#stopTicking = everySecondsWithoutOverlap(1, tick, repeat);
  }

  /** Recomputes every row's hash. No findings means that the file matches its digest. */
  async scrub(): Promise<readonly ScrubFinding[]> {
    return ((await this.#askCheckThread({ kind: "scrub" })) as { findings: readonly ScrubFinding[] }).findings;
  }

  /** The rows of one bucket (one part of a table), and the sum of their hashes. */
  async readBucket(table: string, bucket: number): Promise<Bucket> {
    return (await this.#askCheckThread({ kind: "read-bucket", table, bucket })) as Bucket;
  }

  /**
   * Writes back and restarts the log of another SQLite file, so that its writer never has to sync. That writer must
   * pause meanwhile.
   */
  async restartLogOf(path: string): Promise<void> {
    await this.#logThread.ask({ kind: "start-over-other", path });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopTicking();
    this.#walMonitor.close();
    await Promise.all([this.#logThread.close(), this.#checkThread?.close()]);
  }

  async #askCheckThread(request: MaintenanceRequest): Promise<unknown> {
    if (this.#isClosed) return this.#logThread.ask(request); // The closed thread returns the error.
    this.#checkThread ??= this.#startCheckThread();
    return this.#checkThread.ask(request);
  }

  async #shortenLogIfDue(): Promise<void> {
    const work = this.#walMonitor.tick();
    if (work === "nothing") return;
    // `mustStartOver` is false if a reader still needs old pages of the log, so that pausing writes would be useless.
    const { mustStartOver } = (await this.#logThread.ask({ kind: "write-back" })) as WrittenBack;
    const truncates = work === "write-back-and-shrink" || this.#walMonitor.isFileTooLong();
    if (!mustStartOver) return;
    await this.#holdWrites(async () => {
      // Check again, because a sync may have failed while this call waited for writes to pause.
      if (this.#mayLogBeDamaged()) return;
      await this.#logThread.ask({ kind: "start-over", truncates });
    });
  }
}
