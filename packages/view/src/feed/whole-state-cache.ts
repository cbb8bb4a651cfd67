/**
 * Caches the message with an app's whole state, which each new subscriber needs. A change to the app normally discards
 * the message. A long message is so costly to serialise that it outlives changes: if 100 workers subscribe to a large,
 * busy app within seconds, all get the same whole state, and then a patch.
 */
import type { Clock } from "../clock.js";

/** One line of JSON, or for a long message one line per piece. The caller adds the line that ends the pieces. */
export type Text = string | readonly string[];

interface Message<Version> {
  readonly text: Text;
  readonly version: Version;
}

/** Subscribers that arrive within this time share the pieces of one version, even if the app changes meanwhile. */
const PIECES_KEEP_MS = 10_000;

/** A patch is possible only between two versions of the app that are both marked `isBase`. */
export class WholeStateCache<Version extends { readonly isBase: boolean }> {
  readonly #clock: Clock;
  #keptUntilChange: Text | undefined;
  #keptUntilTimeout: Message<Version> | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  store(version: Version, text: Text): void {
    const isInPieces = typeof text !== "string";
    // An outdated state is useful only if a patch can bring it up to date.
    if (isInPieces && version.isBase) {
      this.#keptUntilTimeout = { text, version };
      this.#clock.after(PIECES_KEEP_MS, () => (this.#keptUntilTimeout = undefined));
    } else {
      this.#keptUntilChange = text;
    }
  }

  /** Returns a message with the present version, or with an earlier one that can be patched. */
  find(present: Version): Message<Version> | undefined {
    if (this.#keptUntilTimeout !== undefined && present.isBase) return this.#keptUntilTimeout;
    return this.#keptUntilChange === undefined ? undefined : { text: this.#keptUntilChange, version: present };
  }

  /** Call it when the app has a new version. */
  invalidate(): void {
    this.#keptUntilChange = undefined;
  }
}
