/**
 * Rebuilds a router's map, its in-memory table of which regions run each app, from the index in the database. This
 * happens at startup, and when an operator changes the router's switches or retries quarantined rows. The work is done
 * in short steps, so that the router keeps serving requests. If a reload is requested while one is running, that reload
 * starts over.
 */
import { AppError } from "@patina/base";
import type { Rib } from "@patina/placement";
import { Slices } from "@patina/system";

export class Reloads {
  readonly #rib: Rib;
  #running: Promise<void> | undefined;
  #requestCount = 0;
  #isClosed = false;
  #isLoaded = false;

  constructor(rib: Rib) {
    this.#rib = rib;
  }

  /** False until the first run has read all rows. Until then an app that is missing from the map may still exist. */
  get isLoaded(): boolean {
    return this.#isLoaded;
  }

  /** Throws `not-ready` until the first load has finished. */
  assertLoaded(): void {
    if (this.#isLoaded) return;
    throw new AppError("not-ready", "this router is still loading its map", {
      hint: "Retry in a moment, or ask another router.",
    });
  }

  /** Requests a reload, and resolves once every row has been read after this call. An error makes the process exit. */
  reload(): Promise<void> {
    this.#requestCount++;
    this.#running ??= this.#exitOnError(this.#run());
    return this.#running;
  }

  async #exitOnError(run: Promise<void>): Promise<void> {
    return run.catch((thrown: unknown) => {
      // A router notes each row in a journal while applying it, so that it can quarantine that row after a crash. Raise
      // an uncaught exception at once, before another row replaces the failed one in the journal.
      queueMicrotask(() => {
        throw thrown;
      });
      throw thrown;
    });
  }

  /** Stops any running reload. Call it before the database is closed. */
  close(): void {
    this.#isClosed = true;
  }

  async #run(): Promise<void> {
    const slices = new Slices();
    let handledCount = 0;
    try {
      while (handledCount !== this.#requestCount) {
        handledCount = this.#requestCount;
        await slices.next();
        if (this.#isClosed) return;
        // Each iteration applies one more batch of rows to the map.
        for (const _ of this.#rib.reloading()) {
          await slices.next();
          if (this.#isClosed) return;
          if (handledCount !== this.#requestCount) break;
        }
      }
      this.#isLoaded = true;
    } finally {
      this.#running = undefined;
    }
  }
}
