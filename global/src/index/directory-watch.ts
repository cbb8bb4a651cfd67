/**
 * Calls a reload function when the files in a directory may have changed. A router uses it for the regions' CA
 * certificates and for `switches.json`. It relies on the kernel's notifications, so it does not wake an idle process,
 * and polls only while the directory cannot be watched.
 */
import { type FSWatcher, watch } from "node:fs";

/** An editor saves a file in several steps, so events within this time cause only one reload. */
const GATHER_MS = 50;
/**
 * The polling interval while the directory cannot be watched, because it is missing or the kernel has no watches left.
 */
const UNWATCHED_EVERY_MS = 1000;

export class DirectoryWatch {
  readonly #dir: string;
  readonly #reload: () => Promise<void> | void;
  readonly #only: string | undefined;
  #watcher: FSWatcher | undefined;
  #timer: NodeJS.Timeout | undefined;
  #reloading = Promise.resolve();
  /** True if the pending timer has the short delay, so that further events need not replace it. */
  #hasShortTimer = false;
  #isClosed = false;

  /**
   * Create the watch before first reading the files, so that no change is missed. Reloads never overlap. With `only`,
   * other file names are ignored.
   */
  constructor(dir: string, reload: () => Promise<void> | void, only?: string) {
    this.#dir = dir;
    this.#reload = reload;
    this.#only = only;
    this.#watch();
  }

  /**
   * Schedules a reload. Callers use this for changes that the kernel does not report, such as those behind a symbolic
   * link.
   */
  reloadWithin(delayMs: number): void {
    if (this.#isClosed) return;
    // A short delay replaces a pending long one. In every other case, a pending timer stays.
    if (delayMs <= GATHER_MS && !this.#hasShortTimer) {
      this.#stopTimer();
      this.#hasShortTimer = true;
    }
    if (this.#timer !== undefined) return;
    this.#timer = setTimeout(() => {
      this.#stopTimer();
      this.#watch();
      this.#reloading = this.#reloading.then(async () => (this.#isClosed ? undefined : this.#reload()));
    }, delayMs);
  }

  close(): void {
    this.#isClosed = true;
    this.#stopTimer();
    this.#watcher?.close();
  }

  #stopTimer(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#hasShortTimer = false;
  }

  /** Restarts the watch. This is done for each reload, because the directory itself may have been replaced. */
  #watch(): void {
    this.#watcher?.close();
    try {
      this.#watcher = watch(this.#dir, (_, name) => {
        if (this.#only === undefined || name === null || name === this.#only) this.reloadWithin(GATHER_MS);
      }).on("error", () => this.reloadWithin(UNWATCHED_EVERY_MS));
    } catch {
      this.reloadWithin(UNWATCHED_EVERY_MS); // If the directory is missing, the reload will report that.
    }
  }
}
