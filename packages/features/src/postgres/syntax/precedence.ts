/**
 * PostgreSQL's operator precedence, for the expression parser. An operator with a higher level binds more tightly, so
 * `*` has a higher level than `+`.
 */
import type { Cursor } from "./cursor.ts";

/** Operators by precedence, from loosest to tightest. The empty entries are the levels of prefix NOT and of signs. */
const LEVELS = [
  "or",
  "and",
  "",
  "is isnull notnull",
  "= == <> != < <= > >=",
  "not between in like ilike glob regexp",
  "operator || -> ->> #> #>> ~ ~* !~ !~* ~~ ~~* !~~ !~~* & | << >> @> <@ && @@ ? #",
  "+ -",
  "* / %",
  "^",
  "at collate",
  "",
  ":: [",
];
const LEVEL = new Map(LEVELS.flatMap((line, i) => (line === "" ? [] : line.split(" ").map((it) => [it, i] as const))));
const NOT_AN_OPERATOR = -1;

/** The indexes in `LEVELS` that the parser needs by name. `miscellaneous` is the level of `||` and `->`. */
export const PRECEDENCE = { loosest: 0, not: 2, miscellaneous: 6, additive: 7, sign: 11 } as const;

/** Returns the level of the next token. A token that is not an operator is below all levels, and ends an expression. */
export function nextOperatorLevel(cursor: Cursor): number {
  const [word, next] = [cursor.peekWord(), cursor.peekWord(1)];
  // These words are ordinary names, except in AT TIME ZONE and OPERATOR(…).
  if (word === "at" && next !== "time") return NOT_AN_OPERATOR;
  if (word === "operator" && next !== "(") return NOT_AN_OPERATOR;
  return LEVEL.get(word) ?? NOT_AN_OPERATOR;
}
