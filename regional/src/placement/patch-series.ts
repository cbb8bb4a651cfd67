/**
 * A worker saves its cached apps to disk for its next start. Rewriting a large app after each change would be slow, so
 * the app is written in full once, followed by a series of patches. The series ends when the patches together are as
 * long as the app. For example, an app of 100 KiB is rewritten after 50 small patches.
 */
import { type FleetPart, patchOf } from "@patina/view";

/** Each patch counts as at least this long, which limits how many must be applied at startup. */
const PATCH_CHARS_MIN = 2048;

export class PatchSeries {
  /** When the state that was written in full had arrived. The patches refer to that state by this time. */
  readonly baseArrivedMs: number;
  #lastState: FleetPart;
  #charsLeft: number;

  constructor(baseState: FleetPart, baseArrivedMs: number, baseChars: number) {
    this.baseArrivedMs = baseArrivedMs;
    this.#lastState = baseState;
    this.#charsLeft = baseChars;
  }

  /** Returns the changes since the last state as JSON, or undefined if the app has to be written in full again. */
  nextPatch(state: FleetPart): string | undefined {
    const patch = JSON.stringify(patchOf(this.#lastState, state) ?? {});
    this.#lastState = state;
    this.#charsLeft -= Math.max(PATCH_CHARS_MIN, patch.length);
    return this.#charsLeft < 0 ? undefined : patch;
  }
}
