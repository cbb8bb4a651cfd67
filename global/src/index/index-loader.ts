/**
 * Rebuilds a router's map, its in-memory table of which regions run each app, from the index in the database. This
 * happens at startup, and when an operator turns rows off or on, or retries rows that were rejected. The work is done
 * in short steps, so that the router keeps serving requests. If a reload is requested while one is running, that reload
 * starts over.
 */
import { AppError } from "@patina/base";
import type { MemoryIndex } from "@patina/router";
import { Slices } from "@patina/system";

export class IndexLoader {
  readonly #map: MemoryIndex;
  #running: Promise<void> | undefined;
  /** Set by each call of `reload`, and cleared when a pass over all rows begins. */
  #needsNewPass = false;
  #isClosed = false;
  #isLoaded = false;

  constructor(map: MemoryIndex) {
    this.#map = map;
  }

  /** False until the first load has read all rows. Until then an app that is missing from the map may still exist. */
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
    this.#needsNewPass = true;
    this.#running ??= this.#exitOnError(this.#run());
    return this.#running;
  }

  async #exitOnError(run: Promise<void>): Promise<void> {
    return run.catch((thrown: unknown) => {
      // Crash on purpose. The router records on disk which row it is applying, so that the next process can skip a row
      // that made it fail. It must exit before the next row overwrites that record. A caller could swallow the
      // rejection below, but nobody can catch an exception in a microtask.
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
    try {
      while (this.#needsNewPass) {
        this.#needsNewPass = false;
        await slices.yieldToRequests();
        if (this.#isClosed) return;
        // Each iteration applies one more batch of rows to the map.
        for (const _ of this.#map.reloadInSteps()) {
          await slices.yieldToRequests();
          if (this.#isClosed) return;
          if (this.#needsNewPass) break;
        }
      }
      this.#isLoaded = true;
    } finally {
      this.#running = undefined;
    }
  }
}
