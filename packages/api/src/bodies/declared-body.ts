/** Checks a request's body against its route's declaration. */
import { AppError, must } from "@patina/base";
import type { Body, Route } from "@patina/contract";
import type { Context } from "hono";
import { z } from "zod";
import type { ListLimit } from "./exact-json.js";
import { jsonBody } from "./json-body.js";

/** As many rows as a transaction may touch. No route takes a longer list, and zod would check every item before it counts them. */
export const LIST_ITEMS_MAX = 50_000;

const ANY_LIST: ListLimit = {
  itemsMax: LIST_ITEMS_MAX,
  depthMax: Infinity,
  refusal: () =>
    new AppError("bad-request", `a list in the body has more than ${LIST_ITEMS_MAX} items`, {
      hint: "Send several requests.",
    }),
};

/** The rows of one transaction. Only those that change count for its smaller limit, and only the store knows which do. */
export const ROW_LIST: ListLimit = {
  itemsMax: LIST_ITEMS_MAX,
  depthMax: 1,
  refusal: () =>
    new AppError("transaction-too-large", `the transaction lists more than ${LIST_ITEMS_MAX} rows`, {
      hint: "Split it, or stream the objects to /v1/tables/TABLE/rows as application/x-ndjson: that has no limit.",
    }),
};

/** Reads the request's body. Throws `bad-request` unless it matches the route. */
export async function bodyOf<R extends Route>(c: Context, route: R, lists = ANY_LIST): Promise<Body<R>> {
  return checked(route, await jsonBody(c, lists));
}

/** Throws `bad-request` unless the value is a body of the route. */
export function checked<R extends Route>(route: R, value: unknown): Body<R> {
  const parsed = must(route.body, `a body of ${route.at}`)().safeParse(value);
  if (parsed.success) return parsed.data as Body<R>;
  throw mismatch(route, parsed.error);
}

export function mismatch({ hint }: Route, error: z.ZodError, place = ""): AppError {
  return new AppError("bad-request", `the body does not match this route: ${z.prettifyError(error)}${place}`, {
    hint: hint ?? "`GET /v1/openapi.json` describes the route.",
  });
}
