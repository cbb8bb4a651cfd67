/** The notes about an app's moves, as readers get them. */
import type { MoveNote, Moves } from "@patina/endpoints";
import type { SqliteStore } from "@patina/store";
import { systemNow } from "@patina/system";

/** Readers may have an answer of the new region from before the move for this long. */
const COPY_FOR_MS = 600_000;

/** Whether a machine of the app moved away so recently that readers may still ask here for it. */
export function hasMovedAway(store: Pick<SqliteStore, "moves">, app: string): boolean {
  return Object.values(movesOf(store, app)).some(({ state, row }) => state === "gone" && row !== undefined);
}

export function movesOf({ moves }: Pick<SqliteStore, "moves">, app: string): Moves {
  const { wallMs } = systemNow();
  return Object.fromEntries(
    moves.of(app).map(({ id, atMs, note }) => {
      const { row: _, ...rest } = note;
      const isRecent = wallMs - atMs < COPY_FOR_MS;
      return [id, isRecent ? note : (rest satisfies MoveNote)];
    }),
  );
}
