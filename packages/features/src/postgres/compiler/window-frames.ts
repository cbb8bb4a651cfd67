/**
 * Keeps moving aggregates accurate when a PostgreSQL query is run by SQLite. In `sum(x) OVER (ROWS 2 PRECEDING)`,
 * SQLite keeps a running total, and subtracts each row that leaves the window frame. For some functions, that loses
 * digits or cuts text in the wrong place. Adding the no-op clause EXCLUDE NO OTHERS makes SQLite compute every frame
 * from scratch instead.
 */
import type { Call } from "../syntax/tree.ts";
import { isSameName, type Scope } from "./scope.ts";
import { type TypedSql, typeOf } from "./typed.ts";

/** The aggregates from which SQLite cannot always remove a row accurately. */
const CANNOT_UNDO = /^(sum|avg|total|median|percentile\w*|string_agg|group_concat|array_agg|jsonb?_group_\w+)$/;
/** Matches a frame whose start moves, so that rows leave it: ` rows 2 preceding`, but not ` rows unbounded …`. */
const MOVING_START = /^ \w+ (?!(between )?unbounded)/;

/** Returns the call's OVER clause, with EXCLUDE NO OTHERS added if that is needed. */
export function accurateOverClause({ name, over }: Call, args: readonly TypedSql[], scope: Scope): Call["over"] {
  if (!CANNOT_UNDO.test(name)) return over;
  const addsWithoutRounding =
    (name === "sum" || name === "avg") && args.every((arg) => ["int8", "interval"].includes(typeOf(arg)));
  if (addsWithoutRounding) return over;

  // `OVER w` refers to a definition in the query's WINDOW clause.
  const window = typeof over === "string" ? scope.windows?.find((it) => isSameName(it.name, over))?.window : over;
  if (window === undefined || !MOVING_START.test(window.frame)) return over;
  const isAlreadyRecomputed = window.frame.includes("exclude");
  return isAlreadyRecomputed ? over : { ...window, frame: `${window.frame} exclude no others` };
}
