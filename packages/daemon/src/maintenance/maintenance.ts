/** The maintenance thread: keeps the write-ahead log short without blocking writers, and checks the stored data. */
import type { Bucket, ScrubFinding } from "@patina/store";
import { RpcWorker } from "@patina/system";
import type { MaintenanceRequest, WrittenBack } from "./protocol.js";

const CHECKPOINT_WAL_EVERY_MS = 500;
/** A shorter log can wait, because writing it back costs three disk syncs, which concurrent writes wait for. */
const SHORT_WAL = { pages: 1000, againMs: 2000 };
/** A longer log is truncated as soon as possible, long before the store refuses writes (`walBytesMax`). */
const WAL_LONG_BYTES = 256 << 20;

export interface MaintenanceOptions {
  /** Pauses the writes of this process until the returned function is called. Otherwise they would block inside SQLite. */
  readonly holdWrites?: () => () => void;
  readonly walLongBytes?: number;
}

export class Maintenance {
  readonly #thread: RpcWorker<MaintenanceRequest>;
  /** A thread for requests that read whole tables, so that the log is kept short meanwhile. */
  #checks: RpcWorker<MaintenanceRequest> | undefined;
  readonly #startChecks: () => RpcWorker<MaintenanceRequest>;
  readonly #holdWrites: () => () => void;
  #timer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(path: string, { holdWrites, walLongBytes = WAL_LONG_BYTES }: MaintenanceOptions = {}) {
    const program = new URL("./maintenance.worker.js", import.meta.url);
    const start = (what: string): RpcWorker<MaintenanceRequest> => {
      return new RpcWorker(program, { path, walLongBytes }, what);
    };
    this.#holdWrites = holdWrites ?? (() => () => undefined);
    this.#thread = start("maintenance");
    this.#startChecks = () => start("checking");
    this.#scheduleCheckpoint();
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
    clearTimeout(this.#timer);
    await Promise.all([this.#thread.close(), this.#checks?.close()]);
  }

  async #check(request: MaintenanceRequest): Promise<unknown> {
    if (this.#isClosed) return this.#thread.ask(request); // The closed thread returns the error.
    return (this.#checks ??= this.#startChecks()).ask(request);
  }

  #scheduleCheckpoint(afterMs = CHECKPOINT_WAL_EVERY_MS): void {
    if (this.#isClosed) return;
    this.#timer = setTimeout(() => {
      this.#checkpoint().then(
        (pages) => this.#scheduleCheckpoint(pages < SHORT_WAL.pages ? SHORT_WAL.againMs : undefined),
        () => this.#scheduleCheckpoint(), // If the database was busy, the next run does the work.
      );
    }, afterMs);
  }

  /** Returns the number of pages in the log. */
  async #checkpoint(): Promise<number> {
    const { pages, mustStartOver } = (await this.#thread.ask({ kind: "write-back" })) as WrittenBack;
    if (!mustStartOver) return pages;
    const goOn = this.#holdWrites();
    await this.#thread.ask({ kind: "start-over" }).finally(goOn);
    return pages;
  }
}
