/**
 * Caches the message with an app's whole state, which each new subscriber needs. There are two ways to keep it:
 *
 * - Normally, the message is kept until the app changes.
 * - A message so long that it is sent in pieces is costly to serialise. If a patch can bring it up to date, it is kept
 *   until a timeout instead. So if 100 workers subscribe to a large, busy app within seconds, all get the same whole
 *   state, and then a patch.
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

/** `isBase` marks a version of the app that subscribers store. A patch is possible only between two such versions. */
export class WholeStateCache<Version extends { readonly isBase: boolean }> {
  readonly #clock: Clock;
  #keptUntilChange: Text | undefined;
  #keptUntilTimeout: Message<Version> | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  store(version: Version, text: Text): void {
    const isInPieces = typeof text !== "string";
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

  /** Call it when the app has a new version. A message that is kept until its timeout is not affected. */
  invalidate(): void {
    this.#keptUntilChange = undefined;
  }
}
