/** Checks a request's body against its route's declaration. */
import { AppError, must } from "@patina/base";
import type { Body, Route } from "@patina/contract";
import type { Context } from "hono";
import { z } from "zod";
import { jsonBody } from "./json-body.js";

/** Reads the request's body. Throws `bad-request` unless it matches the route. */
export async function bodyOf<R extends Route>(c: Context, route: R): Promise<Body<R>> {
  return checked(route, await jsonBody(c));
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
