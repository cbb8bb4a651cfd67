/**
 * While a machine moves from iad to fra, a subscriber may see its row in both regions, or in neither. Each region
 * therefore stores a "note" about its side of the move, and sends it along with the app's rows, so that the subscriber
 * can list the machine exactly once. This file reads those notes.
 */
import type { Moves } from "@patina/endpoints";
import { isRecentMove, visibleNote, noteUnchangedUntilMs } from "@patina/moves";
import type { ReplicatedDatabase } from "@patina/database";
import { systemNow } from "@patina/system";

type MovesSource = Pick<ReplicatedDatabase, "moves">;

/** Whether a machine of the app moved from or to this region so recently that subscribers may still ask for it. */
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
 * A note expires in stages: first some of its fields, and then the whole note. No write announces that, so this class
 * tracks when each app must be read again.
 */
export class MoveNoteDeadlines {
  readonly #untilMs = new Map<string, number>();

  /** Records when the app's notes will next change. Call it before reading the app. */
  recordNextDeadline({ moves }: MovesSource, app: string): void {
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
