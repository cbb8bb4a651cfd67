/** Tells when files in a directory may have changed, without waking the process otherwise. */
import { type FSWatcher, watch } from "node:fs";

/** An editor changes a file in several steps, which become one look. */
const GATHER_MS = 50;
/** The pause between looks while the directory cannot be watched: it is missing, or the kernel has no watches left. */
const UNWATCHED_EVERY_MS = 1000;

export class DirectoryWatch {
  readonly #dir: string;
  readonly #look: () => Promise<void> | void;
  readonly #only: string | undefined;
  #watcher: FSWatcher | undefined;
  #timer: NodeJS.Timeout | undefined;
  #looking = Promise.resolve();
  #isSoon = false;
  #isClosed = false;

  /** Create it before the first reading, so that no change is missed. Looks never overlap. `only`: the one file that counts. */
  constructor(dir: string, look: () => Promise<void> | void, only?: string) {
    this.#dir = dir;
    this.#look = look;
    this.#only = only;
    this.#watch();
  }

  /** For changes that the kernel does not report here, such as those behind a symbolic link. */
  lookWithin(delayMs: number): void {
    if (this.#isClosed) return;
    if (delayMs <= GATHER_MS && !this.#isSoon) this.#stopTimer();
    this.#isSoon ||= delayMs <= GATHER_MS;
    this.#timer ??= setTimeout(() => {
      this.#stopTimer();
      this.#watch();
      this.#looking = this.#looking.then(async () => (this.#isClosed ? undefined : this.#look()));
    }, delayMs);
  }

  close(): void {
    this.#isClosed = true;
    this.#stopTimer();
    this.#watcher?.close();
  }

  #stopTimer(): void {
    clearTimeout(this.#timer);
    [this.#timer, this.#isSoon] = [undefined, false];
  }

  /** Starts anew for each look, since another directory may have taken the place of the watched one. */
  #watch(): void {
    this.#watcher?.close();
    try {
      this.#watcher = watch(this.#dir, (_, name) => {
        if (this.#only === undefined || name === null || name === this.#only) this.lookWithin(GATHER_MS);
      }).on("error", () => this.lookWithin(UNWATCHED_EVERY_MS));
    } catch {
      this.lookWithin(UNWATCHED_EVERY_MS); // The look reports a directory that is missing.
    }
  }
}
