/**
 * Parses the query parameters of `PUT` and `DELETE` on `/v1/tables/:table/rows`. An invalid value is a `bad-request`.
 *
 * - `on_error=stop|continue` says whether a stream of rows stops at an invalid line, or skips it.
 * - `types=checked|sqlite` says whether each value must convert to its column's type, or is left to SQLite's rules.
 */
import { AppError, type RowWrite } from "@patina/base";
import type { API, GivenAnswer } from "@patina/contract";
import type { Context } from "hono";
import type { OnError } from "../bodies/bulk-load.ts";

export type RowAction = "put" | "delete";

/** The response to either action. */
export type Written = GivenAnswer<typeof API.putObjects>;

export function parseOnError(c: Context): OnError {
  const text = c.req.query("on_error") ?? "stop";
  if (text === "stop" || text === "continue") return text;
  throw new AppError("bad-request", `on_error is ${JSON.stringify(text)}`, { hint: "It must be stop or continue." });
}

export function rowOptions(
  c: Context,
  action: RowAction,
  condition: RowWrite["condition"],
): Pick<RowWrite, "typed" | "deleted" | "condition"> {
  const types = c.req.query("types") ?? "checked";
  if (types !== "checked" && types !== "sqlite")
    throw new AppError("bad-request", `types is ${JSON.stringify(types)}`, { hint: "It must be checked or sqlite." });
  const deleted = action === "delete";
  const options = types === "checked" ? ({ typed: true, deleted } as const) : { deleted };
  return condition === undefined ? options : { ...options, condition };
}
