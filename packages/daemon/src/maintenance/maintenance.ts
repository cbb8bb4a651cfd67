/**
 * Runs slow work on the SQLite file in two background threads, so that the main thread does not wait for the disk. The
 * check thread examines the stored rows for damage on request.
 *
 * SQLite appends every commit to its write-ahead log, which would grow forever. The log thread keeps it short:
 *
 * 1. It _writes back_ the log's pages to the database (a WAL checkpoint), while writes continue.
 * 2. It makes the log _start over_ from its beginning, while writes are held briefly.
 */
import type { Bucket, ScrubFinding } from "@patina/database";
import { type everySeconds, everySecondsWithoutOverlap, RpcWorker, type Stop } from "@patina/system";
import type { MaintenanceData, MaintenanceRequest, WrittenBack } from "./protocol.ts";
import { WalMonitor } from "./wal-monitor.ts";

/** The size above which the log file is truncated. It is far below the size at which the database rejects writes. */
const WAL_LONG_BYTES = 256 << 20;

export interface MaintenanceOptions {
  /** Holds this process's writes while `during` runs. A write would otherwise block the main thread inside SQLite. */
  readonly holdWrites?: (during: () => Promise<unknown>) => Promise<unknown>;
  /**
   * Returns true if the log may be damaged, because a sync to disk has failed. All work on the log then stops, since
   * writing back would copy the damaged pages into the database unchecked.
   */
  readonly isPaused?: () => boolean;
  readonly walLongBytes?: number;
  /** Replaces the timer that checks the log every second. */
  readonly repeat?: typeof everySeconds;
}

export class Maintenance {
  readonly #logThread: RpcWorker<MaintenanceRequest>;
  /** Reads whole tables, which would keep the log thread from its work for too long. It starts on first use. */
  #checkThread: RpcWorker<MaintenanceRequest> | undefined;
  readonly #startCheckThread: () => RpcWorker<MaintenanceRequest>;
  readonly #holdWrites: NonNullable<MaintenanceOptions["holdWrites"]>;
  readonly #mayLogBeDamaged: () => boolean;
  readonly #walMonitor: WalMonitor;
  readonly #stopTicking: Stop;
  #isClosed = false;

  constructor(path: string, { holdWrites, isPaused, walLongBytes = WAL_LONG_BYTES, repeat }: MaintenanceOptions = {}) {
    const program = new URL("./maintenance.worker.ts", import.meta.url);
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

  /** Recomputes every row's hash, and returns the mismatches. An empty list means that the rows are intact. */
  async scrub(): Promise<readonly ScrubFinding[]> {
    return ((await this.#askCheckThread({ kind: "scrub" })) as { findings: readonly ScrubFinding[] }).findings;
  }

  /** The rows of one bucket (one part of a table), and the sum of their hashes. */
  async readBucket(table: string, bucket: number): Promise<Bucket> {
    return (await this.#askCheckThread({ kind: "read-bucket", table, bucket })) as Bucket;
  }

  /**
   * Performs both steps on another SQLite file's log, so that the file's writer never has to sync. The caller must hold
   * that file's writes meanwhile.
   */
  async restartWalOf(path: string): Promise<void> {
    await this.#logThread.ask({ kind: "start-over-other", path });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#stopTicking();
    this.#walMonitor.close();
    await Promise.all([this.#logThread.close(), this.#checkThread?.close()]);
  }

  async #askCheckThread(request: MaintenanceRequest): Promise<unknown> {
    // After `close`, do not start a new thread. Ask the closed log thread instead, which rejects the request.
    if (this.#isClosed) return this.#logThread.ask(request);
    this.#checkThread ??= this.#startCheckThread();
    return this.#checkThread.ask(request);
  }

  async #shortenLogIfDue(): Promise<void> {
    const work = this.#walMonitor.tick();
    if (work === "nothing") return;
    // If step 1 completes, the thread waits for step 2, and says so with `mustStartOver`. Step 1 cannot complete while
    // a running query still needs old pages, and step 2 is then left to a later tick.
    const { mustStartOver } = (await this.#logThread.ask({ kind: "write-back" })) as WrittenBack;
    const truncates = work === "write-back-and-shrink" || this.#walMonitor.isFileTooLong();
    if (!mustStartOver) return;
    await this.#holdWrites(async () => {
      // Check again, because a sync may have failed while this call waited in `#holdWrites`.
      if (this.#mayLogBeDamaged()) return;
      await this.#logThread.ask({ kind: "start-over", truncates });
    });
  }
}
