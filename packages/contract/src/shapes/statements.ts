/**
 * The API schemas for SQL. A statement is a plain string, or a string with parameters, in any of the forms that clients
 * of Corrosion (whose API Patina also serves) send. Results are streamed as lines of JSON: first the columns, then the
 * rows, and then `eoq` (end of query). A live query continues with a line for each change.
 */
import { z } from "zod";
import { lazy, named } from "../schema.ts";
import { missingRegion, row, strings } from "./values.ts";

export const statement = lazy(() =>
  z.union([
    z.string(),
    z.tuple([z.string()]),
    z.tuple([z.string(), z.union([z.array(z.unknown()), row()])]),
    z.object({ query: z.string(), params: z.array(z.unknown()).nullish(), named_params: row().nullish() }),
  ]),
);

export const transaction = lazy(() => z.array(statement()).min(1, "a transaction has at least one statement"));

const cells = () => z.array(z.unknown());

const columns = named("Columns", () => z.object({ columns: strings() }));

const errorLine = named("ErrorLine", () =>
  z.object({ error: z.string(), code: z.string().optional(), hint: z.string().optional() }).describe("The last line."),
);

export const queryLine = named("QueryLine", () =>
  z.union([
    columns(),
    z.object({ row: z.tuple([z.int(), cells()]).describe("The row's number and values.") }),
    z.object({
      eoq: z.object({
        time: z.number(),
        answered: strings().optional().describe("With `scope`: the regions that have returned all their rows."),
        missing: z.array(missingRegion()).optional(),
      }),
    }),
    errorLine(),
  ]),
);

export const liveLine = named("LiveLine", () => {
  // A row's rank is a number to sort by. It is sent only if the subscription asks for `ordered`.
  const rank = z.number().optional();
  const kind = z.enum(["insert", "update", "delete"]);
  return z.union([
    columns(),
    z.object({ row: z.tuple([z.int(), cells(), rank]).describe("The row's id, values and rank.") }),
    z.object({ eoq: z.object({ time: z.number(), change_id: z.int().optional() }) }),
    z.object({
      change: z.tuple([kind, z.int(), cells(), z.int(), rank]).describe("Kind, row id, values, change id and rank."),
    }),
    z.object({ mark: z.literal(true) }).describe("The rows so far are the query's result at one commit."),
    z.object({ reset: z.object({ reason: z.string() }) }).describe("All rows follow again."),
    errorLine(),
  ]);
});
