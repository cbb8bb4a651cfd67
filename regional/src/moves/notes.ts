/**
 * Reads the notes that a region keeps about machines which are moving to or from another region. The notes are sent
 * along with an app's rows, so that a subscriber which combines several regions lists a moving machine exactly once.
 * `moves.ts` writes them.
 */
import type { Moves } from "@patina/endpoints";
import { isRecentMove, visibleNote, noteUnchangedUntilMs } from "@patina/moves";
import type { ReplicatedDatabase } from "@patina/database";
import { systemNow } from "@patina/system";

type MovesSource = Pick<ReplicatedDatabase, "moves">;

/** Whether a machine of the app moved from or to this region so recently that readers may still ask here for it. */
export function hasMovedLately({ moves }: MovesSource, app: string): boolean {
  const { wallMs } = systemNow();
  return moves.of(app).some((move) => isRecentMove(move, wallMs));
}

/** The notes that subscribers of the app currently need, by machine id. */
export function movesOf({ moves }: MovesSource, app: string): Moves {
  const { wallMs } = systemNow();
  const entries = moves.of(app).flatMap((move) => {
    const note = visibleNote(move, wallMs);
    return note === undefined ? [] : [[move.id, note] as const];
  });
  return Object.fromEntries(entries);
}

/**
 * A note's content for subscribers changes as it ages, without any write. This class tracks when each app must
 * therefore be read again.
 */
export class AgingNotes {
  readonly #untilMs = new Map<string, number>();

  /** Records when the app's notes will next change. Call it before reading the app. */
  watch({ moves }: MovesSource, app: string): void {
    const { wallMs } = systemNow();
    const untilMs = moves.of(app).reduce((ms, move) => Math.min(ms, noteUnchangedUntilMs(move, wallMs)), Infinity);
    if (untilMs < (this.#untilMs.get(app) ?? Infinity)) this.#untilMs.set(app, untilMs);
  }

  /** Returns the apps whose time has come, and stops tracking them. */
  takeDue(): string[] {
    const { wallMs } = systemNow();
    const due = [...this.#untilMs].flatMap(([app, untilMs]) => (untilMs <= wallMs ? [app] : []));
    for (const app of due) this.#untilMs.delete(app);
    return due;
  }
}
