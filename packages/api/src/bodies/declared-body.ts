/** Checks a request's body against its route's declaration. */
import { AppError, must } from "@patina/base";
import type { Body, Route } from "@patina/contract";
import type { Context } from "hono";
import { z } from "zod";
import type { ListLimit } from "./exact-json.js";
import { jsonBody } from "./json-body.js";

/** Of a list that is neither rows nor statements. Zod would check every item before it counts them. */
export const LIST_ITEMS_MAX = 50_000;
/** Zod describes every mistake of a list, so a long one is checked in parts of this size. */
const CHECKED_AT_ONCE = 1000;

const ANY_LIST: ListLimit = {
  itemsMax: LIST_ITEMS_MAX,
  appliesAt: () => true,
  refusal: () =>
    new AppError("bad-request", `a list in the body has more than ${LIST_ITEMS_MAX} items`, {
      hint: "Send several requests.",
    }),
};

/** For a body that is a list of rows. Only the rows that change count for a transaction's limit, and only the store knows which do. */
export const INNER_LISTS: ListLimit = { ...ANY_LIST, appliesAt: (depth) => depth > 1 };

/** Reads the request's body. Throws `bad-request` unless it matches the route. */
export async function bodyOf<R extends Route>(c: Context, route: R): Promise<Body<R>> {
  return checked(route, await jsonBody(c, ANY_LIST));
}

/** Throws `bad-request` unless the value is a body of the route. */
export function checked<R extends Route>(route: R, value: unknown): Body<R> {
  const parsed = must(route.body, `a body of ${route.at}`)().safeParse(value);
  if (parsed.success) return parsed.data as Body<R>;
  throw mismatch(route, parsed.error);
}

type ListRoute<Item> = Omit<Route, "body"> & { readonly body: () => z.ZodType<Item[]> };

/** Like `checked`, for a route that takes one item or a list of any length. The error describes only the first wrong item. */
export function checkedItems<Item>(route: ListRoute<Item>, value: unknown): Item[] {
  const schema = route.body();
  const parts = Array.isArray(value) && value.length > 0 ? inParts(value) : [value];
  return parts.flatMap((part, n) => {
    const parsed = schema.safeParse(part);
    if (parsed.success) return parsed.data;
    const wrongAt = Array.isArray(part) ? part.findIndex((item) => !schema.safeParse([item]).success) : -1;
    if (wrongAt === -1) throw mismatch(route, parsed.error);
    const upToWrong = (value as unknown[]).slice(0, n * CHECKED_AT_ONCE + wrongAt + 1);
    throw mismatch(route, must(schema.safeParse(upToWrong).error, "the mistake of an item"));
  });
}

function inParts(list: readonly unknown[]): unknown[][] {
  const length = Math.ceil(list.length / CHECKED_AT_ONCE);
  return Array.from({ length }, (_, n) => list.slice(n * CHECKED_AT_ONCE, (n + 1) * CHECKED_AT_ONCE));
}

export function mismatch({ hint }: Route, error: z.ZodError, place = ""): AppError {
  return new AppError("bad-request", `the body does not match this route: ${z.prettifyError(error)}${place}`, {
    hint: hint ?? "`GET /v1/openapi.json` describes the route.",
  });
}
