/**
 * Watches the disk of the data directory. While the disk is unwritable, the agent rejects writes but keeps serving
 * lookups, and this class reports the problem and probes the disk with a test write every second. After a full disk,
 * writes simply resume. After any other error (the state `doubtful`), a sync may have lost data, so the process exits
 * once the disk works again, and its supervisor restarts it.
 *
 *   good ──no space─────────────────────────────────► full ────── a probe succeeds ──► good
 *     └───any other error, or unwritable at startup ──► doubtful ── probes succeed ────► the process exits
 */
import { AppError } from "@patina/base";
import { type DataDir, looksWritable, whyUnwritable } from "@patina/data-dir";
import type { ReplicatedDatabase } from "@patina/database";
import { everySecondsWithoutOverlap, type Stop } from "@patina/system";

export interface DiskWatchOptions {
  readonly dataDir: Pick<DataDir, "path" | "whyUnsaved" | "retryUnsavedFiles">;
  readonly database: Pick<ReplicatedDatabase, "disk" | "resume">;
  readonly onFatal: (error: AppError) => void;
}

/**
 * How often a healthy disk's free space is checked. An agent that writes nothing would not notice a full disk
 * otherwise.
 */
const CHECK_SPACE_EVERY_SECONDS = 5;
/** A restart interrupts lookups, so the disk must first pass this many probes in a row, one per second. */
const PROBES_BEFORE_RESTART = 5;

const REMEDY = "Free space on that disk, or make it writable";

export class DiskWatch {
  readonly #options: DiskWatchOptions;
  readonly #stopChecking: Stop;
  /** The error of the last probe. */
  #probeError: string | undefined;
  #passedProbes = 0;
  #healthySeconds = 0;
  #isClosed = false;

  constructor(options: DiskWatchOptions) {
    this.#options = options;
    this.#stopChecking = everySecondsWithoutOverlap(1, async () => this.#check());
  }

  /** The text of the finding `unwritable-disk`, or undefined while the disk works. */
  get fault(): string | undefined {
    const { dataDir, database } = this.#options;
    const { trouble, failure } = database.disk;
    const canDatabaseWrite = trouble === undefined;
    // Even if the database can write, another file in the directory may have failed to save.
    const writeError = canDatabaseWrite ? dataDir.whyUnsaved : failure?.message;
    const reason = this.#probeError ?? writeError;
    if (reason === undefined) return undefined;
    const effect = canDatabaseWrite
      ? "this agent may soon have to refuse writes"
      : "this agent refuses writes, and its answers are becoming outdated";
    return `the disk of ${dataDir.path} is not writable (${reason}), so ${effect}. ${REMEDY}: the agent then recovers by itself`;
  }

  close(): void {
    this.#isClosed = true;
    this.#stopChecking();
  }

  async #check(): Promise<void> {
    const { dataDir } = this.#options;
    // A disk without a known fault gets only an occasional cheap check. The test write follows if that check fails.
    if (this.fault === undefined) {
      this.#healthySeconds++;
      const isSpaceCheckDue = this.#healthySeconds % CHECK_SPACE_EVERY_SECONDS === 0;
      if (!isSpaceCheckDue) return;
      if (await looksWritable(dataDir.path)) return;
    }
    this.#probeError = await whyUnwritable(dataDir.path);
    if (this.#isClosed) return;
    if (this.#probeError === undefined) this.#recoverAfterPassedProbe();
    else this.#passedProbes = 0;
  }

  #recoverAfterPassedProbe(): void {
    const { dataDir, database, onFatal } = this.#options;
    const needsRestart = database.disk.trouble === "doubtful";
    this.#passedProbes = needsRestart ? this.#passedProbes + 1 : 0;
    dataDir.retryUnsavedFiles();
    database.resume(); // Resumes writes only if the disk was merely full.
    if (this.#passedProbes === PROBES_BEFORE_RESTART) onFatal(recoveredError(dataDir.path));
  }
}

/**
 * Returns the error for a write that was certainly not applied because of the disk, or undefined if the disk works. The
 * code must be `not-ready`, because released clients retry such a write at another agent only for that code.
 */
export function diskRefusal(dir: string, { trouble, failure }: ReplicatedDatabase["disk"]): AppError | undefined {
  if (trouble === undefined) return undefined;
  const what = trouble === "full" ? "is full" : `has failed (${failure?.message})`;
  return new AppError("not-ready", `the disk of ${dir} ${what}, so this agent cannot accept writes`, {
    hint: `${REMEDY}: the agent then recovers by itself. Meanwhile write to another agent.`,
  });
}

function recoveredError(dir: string): AppError {
  return new AppError(
    "disk-recovered",
    `the disk of ${dir} works again, and the agent must restart to reopen its database`,
    {
      hint: "Start the agent again.",
    },
  );
}
