/** The notes about an app's moves, as readers get them. */
import type { Moves } from "@patina/endpoints";
import { isNews, toldNote, toldUntilMs } from "@patina/moves";
import type { SqliteStore } from "@patina/database";
import { systemNow } from "@patina/system";

type Store = Pick<SqliteStore, "moves">;

/** Whether a machine of the app moved from or to this region so recently that readers may still ask here for it. */
export function hasMovedLately({ moves }: Store, app: string): boolean {
  const { wallMs } = systemNow();
  return moves.of(app).some((move) => isNews(move, wallMs));
}

export function movesOf({ moves }: Store, app: string): Moves {
  const { wallMs } = systemNow();
  const told = moves.of(app).flatMap((move) => {
    const note = toldNote(move, wallMs);
    return note === undefined ? [] : [[move.id, note] as const];
  });
  return Object.fromEntries(told);
}

/** Notes change by time alone. This knows when an app that was read has to be read again. */
export class AgingNotes {
  readonly #untilMs = new Map<string, number>();

  /** Call it before the app is read. */
  watch({ moves }: Store, app: string): void {
    const { wallMs } = systemNow();
    const untilMs = moves.of(app).reduce((ms, move) => Math.min(ms, toldUntilMs(move, wallMs)), Infinity);
    if (untilMs < (this.#untilMs.get(app) ?? Infinity)) this.#untilMs.set(app, untilMs);
  }

  /** Returns each app once. */
  takeDue(): string[] {
    const { wallMs } = systemNow();
    const due = [...this.#untilMs].flatMap(([app, untilMs]) => (untilMs <= wallMs ? [app] : []));
    for (const app of due) this.#untilMs.delete(app);
    return due;
  }
}
