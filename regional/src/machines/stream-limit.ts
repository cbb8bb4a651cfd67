/**
 * Limits how many HTTP streams of one kind are open, so that one client cannot take them all. At the limit, the client
 * with the most streams loses its oldest, or gets `too-many` if it is the one asking.
 */
import { AppError, FairShares } from "@patina/base";

export type Lines = AsyncGenerator<string, void, void>;

export class StreamLimit {
  readonly #open = new FairShares<AbortController>();
  readonly #max: number;

  constructor(max: number) {
    this.#max = max;
  }

  /** Admits a stream. The signal that `linesUntil` receives fires when the client disconnects or loses the stream. */
  admit(client: string, disconnected: AbortSignal, linesUntil: (signal: AbortSignal) => Lines): Lines {
    if (this.#open.size >= this.#max) this.#makeRoom(client);
    return this.#run(client, disconnected, linesUntil);
  }

  #makeRoom(client: string): void {
    const evicted = this.#open.itemToEvictFor(client);
    if (evicted === undefined)
      throw new AppError("too-many", `${this.#max} such streams are open, and this caller has its share`, {
        hint: "Ask another agent.",
      });
    this.#open.delete(evicted);
    evicted.abort();
  }

  async *#run(client: string, disconnected: AbortSignal, linesUntil: (signal: AbortSignal) => Lines): Lines {
    const eviction = new AbortController();
    this.#open.hold(eviction, client);
    try {
      yield* linesUntil(AbortSignal.any([disconnected, eviction.signal]));
    } finally {
      this.#open.delete(eviction);
    }
  }
}
