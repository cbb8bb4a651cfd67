/**
 * Rejects a live query (a SQL subscription) that reads the clock, as in `WHERE day = date('now')`. Its result could
 * change without any row changing, so its clients would not be told. The date functions also check this themselves, but
 * only once a row makes SQLite call them.
 */
import { tokensInParentheses, splitAtCommas, nameOf } from "@patina/database/threads";
import { currentTimeError, meansNow, TIME_ARGUMENTS } from "../sql-functions.ts";
import type { ConstantOf } from "./equalities.ts";
import type { Tokens } from "./select-parts.ts";

/** `constantOf` returns the value of a token that is a literal or a bound parameter. */
export function rejectCurrentTime(tokens: Tokens, constantOf: ConstantOf): void {
  for (const [at, token] of tokens.entries()) {
    const name = nameOf(token)?.toLowerCase() ?? "";
    const timePositions = TIME_ARGUMENTS.get(name); // Which of a date function's arguments are times.
    const isDateFunctionCall = timePositions !== undefined && tokens[at + 1]?.text === "(";
    if (!isDateFunctionCall) continue;
    const callArguments = splitAtCommas(tokensInParentheses(tokens, at + 1));
    if (timePositions.some((position) => isNow(callArguments[position], constantOf)))
      throw currentTimeError(`${name}()`);
  }
}

function isNow(argument: Tokens | undefined, constantOf: ConstantOf): boolean {
  if (argument === undefined) return true; // `date()` means `date('now')`.
  const constant = argument.length === 1 ? constantOf(argument[0]) : undefined;
  return constant !== undefined && meansNow(constant);
}
