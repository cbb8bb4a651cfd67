/**
 * The recent events of one watched app, from which a watcher resumes after reconnecting. A token such as `a1f3-17`
 * names a history (its epoch) and the number of events that the watcher has seen. Watchers have no queues: each reads
 * on from its own token, so a slow watcher costs no more than what is being sent to it.
 */

/** An event as JSON. It is written once for all watchers, and keeps no rows in memory. */
export interface WatchLine {
  readonly text: string;
}

/** Why a watcher cannot resume from its token. A snapshot follows this event. */
export type GapNotice =
  /** The watcher was too slow, and missed this many changes. */
  | { readonly lagged: number }
  /** The token is unknown here. */
  | { readonly reset: string };

export class EventHistory {
  readonly #epoch: string;
  readonly #eventsMax: number;
  readonly #history: WatchLine[] = [];
  #historyChars = 0;
  /** The number of events that the latest update produced. */
  #latestEventCount = 0;
  #position = 0;

  constructor(epoch: string, eventsMax: number) {
    this.#epoch = epoch;
    this.#eventsMax = eventsMax;
  }

  get token(): string {
    return `${this.#epoch}-${this.#position}`;
  }

  /** Appends one update's events. Each is serialised after the position has advanced, so that it has its own token. */
  append<Event>(events: readonly Event[], serialise: (event: Event) => WatchLine): void {
    for (const event of events) {
      this.#position++;
      const line = serialise(event);
      this.#history.push(line);
      this.#historyChars += line.text.length;
    }
    this.#latestEventCount = events.length;
  }

  /** Forgets the oldest events beyond the limits, but never those of the latest update. */
  trim(charsMax: number): void {
    const isTooLong = (): boolean => this.#history.length > this.#eventsMax || this.#historyChars > charsMax;
    while (this.#history.length > this.#latestEventCount && isTooLong())
      this.#historyChars -= this.#history.shift()?.text.length ?? 0;
  }

  since(token: string): WatchLine[] | GapNotice {
    const [epoch, number] = token.split("-");
    const position = Number(number);
    const missed = this.#position - position;
    const isPastPosition = Number.isSafeInteger(position) && missed >= 0;
    if (epoch !== this.#epoch || !isPastPosition)
      return { reset: "the token is from another agent, or from a watch that has ended" };
    if (missed > this.#history.length) return { lagged: missed };
    return missed === 0 ? [] : this.#history.slice(-missed);
  }
}
