/**
 * Validates a request's JSON body against the zod schema in its route's declaration, and returns it with the right
 * type. Route handlers call `bodyOf`. Long lists are limited and validated in parts, so that a huge invalid body cannot
 * use up the agent's time and memory.
 */
import { AppError, must } from "@patina/base";
import type { Body, Route } from "@patina/contract";
import type { Context } from "hono";
import { z } from "zod";
import type { ListLimit } from "./json-limits.ts";
import { jsonBody } from "./json-body.ts";

/**
 * The most items in a list other than one of rows or statements. It is enforced before parsing, because zod would
 * validate every item before it counts them.
 */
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

/**
 * The limit for a body that is a list of rows, which applies only to nested lists. The outer list is exempt, because a
 * transaction's limit counts only the rows that change, and only the database knows which rows do.
 */
export const INNER_LISTS: ListLimit = { ...ANY_LIST, appliesAt: (depth) => depth > 1 };

/** Reads the request's body. Throws `bad-request` unless it matches the route. */
export async function bodyOf<R extends Route>(c: Context, route: R): Promise<Body<R>> {
  return validateBody(route, await jsonBody(c, ANY_LIST));
}

/** Returns the validated value. Throws `bad-request` if it does not match the route's body schema. */
export function validateBody<R extends Route>(route: R, value: unknown): Body<R> {
  const parsed = must(route.body, `a body of ${route.at}`)().safeParse(value);
  if (parsed.success) return parsed.data as Body<R>;
  throw mismatch(route, parsed.error);
}

type ListRoute<Item> = Omit<Route, "body"> & { readonly body: () => z.ZodType<Item[]> };

/**
 * Like `validateBody`, for a route that takes one item or a list of any length. The error describes only the first
 * invalid item.
 */
export function validateBodyItems<Item>(route: ListRoute<Item>, value: unknown): Item[] {
  const schema = route.body();
  const parts = Array.isArray(value) && value.length > 0 ? inParts(value) : [value];
  return parts.flatMap((part, partIndex) => {
    const parsed = schema.safeParse(part);
    if (parsed.success) return parsed.data;
    if (!Array.isArray(part)) throw mismatch(route, parsed.error);
    const invalidIndex = part.findIndex((item) => !schema.safeParse([item]).success);
    // No single item is at fault.
    if (invalidIndex === -1) throw mismatch(route, parsed.error);
    // Validate again from the start of the whole list, so that the error has the item's real index.
    const upToInvalidItem = (value as unknown[]).slice(0, partIndex * CHECKED_AT_ONCE + invalidIndex + 1);
    throw mismatch(route, must(schema.safeParse(upToInvalidItem).error, "the mistake of an item"));
  });
}

function inParts(list: readonly unknown[]): unknown[][] {
  const length = Math.ceil(list.length / CHECKED_AT_ONCE);
  return Array.from({ length }, (_, n) => list.slice(n * CHECKED_AT_ONCE, (n + 1) * CHECKED_AT_ONCE));
}

/** `place` is appended to the message, to say where in the body the invalid value is. */
export function mismatch({ hint }: Route, error: z.ZodError, place = ""): AppError {
  return new AppError("bad-request", `the body does not match this route: ${z.prettifyError(error)}${place}`, {
    hint: hint ?? "`GET /v1/openapi.json` describes the route.",
  });
}
