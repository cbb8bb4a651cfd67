/**
 * Keeps an agent answering while its disk takes no writes, names the disk, and resumes when it works again.
 *
 *   good ──no room──────────────────────────► full ─────── a probe passes ──► good
 *     └───any other error, or no writes at the start ──► doubtful ── probes pass ──► the process ends, and starts again
 */
import { AppError } from "@patina/base";
import { type DataDir, looksWritable, whyUnwritable } from "@patina/data-dir";
import type { SqliteStore } from "@patina/database";
import { everySecondsAlone, type Stop } from "@patina/system";

export interface DiskWatchOptions {
  readonly dataDir: Pick<DataDir, "path" | "whyUnsaved" | "saveAgain">;
  readonly store: Pick<SqliteStore, "disk" | "resume">;
  readonly onFatal: (error: AppError) => void;
}

/** An agent without writes would not notice the disk, so it looks at the free space this often. */
const GLANCE_EVERY_SECONDS = 5;
/** A restart interrupts answers, so the disk must pass this many probes in a row, one a second. */
const PROBES_BEFORE_RESTART = 5;

const REMEDY = "Free space on that disk, or make it writable";

export class DiskWatch {
  readonly #options: DiskWatchOptions;
  readonly #stopLooking: Stop;
  /** The error of the last probe. */
  #reason: string | undefined;
  #passedProbes = 0;
  #seconds = 0;
  #isClosed = false;

  constructor(options: DiskWatchOptions) {
    this.#options = options;
    this.#stopLooking = everySecondsAlone(1, async () => this.#look());
  }

  /** The finding in words. */
  get fault(): string | undefined {
    const { dataDir, store } = this.#options;
    const { trouble, failure } = store.disk;
    const reason = this.#reason ?? (trouble === undefined ? dataDir.whyUnsaved : failure?.message);
    if (reason === undefined) return undefined;
    const effect =
      trouble === undefined
        ? "this agent may soon have to refuse writes"
        : "this agent refuses writes, and its answers are becoming outdated";
    return `the disk of ${dataDir.path} is not writable (${reason}), so ${effect}. ${REMEDY}: the agent then recovers by itself`;
  }

  close(): void {
    this.#isClosed = true;
    this.#stopLooking();
  }

  async #look(): Promise<void> {
    const { dataDir, store, onFatal } = this.#options;
    if (this.fault === undefined) {
      if (++this.#seconds % GLANCE_EVERY_SECONDS !== 0 || (await looksWritable(dataDir.path))) return;
    }
    this.#reason = await whyUnwritable(dataDir.path);
    if (this.#isClosed) return;
    const isRestartDue = this.#reason === undefined && store.disk.trouble === "doubtful";
    this.#passedProbes = isRestartDue ? this.#passedProbes + 1 : 0;
    if (this.#reason !== undefined) return;
    dataDir.saveAgain();
    store.resume();
    if (this.#passedProbes === PROBES_BEFORE_RESTART) onFatal(recoveredError(dataDir.path));
  }
}

/** The error for a write that certainly did not run. Released clients take such a write to another agent only with this code. */
export function diskRefusal(dir: string, { trouble, failure }: SqliteStore["disk"]): AppError | undefined {
  if (trouble === undefined) return undefined;
  const what = trouble === "full" ? "is full" : `has failed (${failure?.message})`;
  return new AppError("not-ready", `the disk of ${dir} ${what}, so this agent takes no writes`, {
    hint: `${REMEDY}: the agent then recovers by itself. Meanwhile write to another agent.`,
  });
}

function recoveredError(dir: string): AppError {
  return new AppError("disk-recovered", `the disk of ${dir} works again, and the database must be opened anew`, {
    hint: "Start the agent again.",
  });
}
