/**
 * Rebuilds the map from the tables in steps, while the process serves other requests. A reload that is requested during another
 * one starts that again.
 */
import { AppError } from "@patina/base";
import type { Rib } from "@patina/placement";
import { Slices } from "@patina/system";

export class Reloads {
  readonly #rib: Rib;
  #running: Promise<void> | undefined;
  #asked = 0;
  #isClosed = false;
  #isLoaded = false;

  constructor(rib: Rib) {
    this.#rib = rib;
  }

  /** False until the first run has read all rows. Until then an app that is missing from the map may still exist. */
  get isLoaded(): boolean {
    return this.#isLoaded;
  }

  /** Throws `not-ready` until then. */
  assertLoaded(): void {
    if (this.#isLoaded) return;
    throw new AppError("not-ready", "this router is still loading its map", {
      hint: "Retry in a moment, or ask another router.",
    });
  }

  /** Resolves when every row has been read after this call. An error ends the process. */
  again(): Promise<void> {
    this.#asked++;
    this.#running ??= this.#orEnd(this.#run());
    return this.#running;
  }

  async #orEnd(run: Promise<void>): Promise<void> {
    return run.catch((thrown: unknown) => {
      // Reads these first, since the journal must keep the name of the row that ended the last process.
      queueMicrotask(() => {
        throw thrown;
      });
      throw thrown;
    });
  }

  /** Call this before the tables close. */
  close(): void {
    this.#isClosed = true;
  }

  async #run(): Promise<void> {
    const slices = new Slices();
    let taken = 0;
    try {
      while (taken !== this.#asked) {
        taken = this.#asked;
        await slices.next();
        if (this.#isClosed) return;
        for (const _ of this.#rib.reloading()) {
          await slices.next();
          if (this.#isClosed) return;
          if (taken !== this.#asked) break;
        }
      }
      this.#isLoaded = true;
    } finally {
      this.#running = undefined;
    }
  }
}
