/**
 * Shorthands with which route declarations describe their query parameters and headers. Each takes a description
 * (`about`), and adds the JSON Schema of one type of value. The results only document a parameter; the route's handler
 * parses and validates it.
 */
import type { Parameter } from "./route.ts";

export const text = (about: string): Parameter => ({ about, schema: { type: "string" } });

export const texts = (about: string): Parameter => ({ about, schema: { type: "array", items: { type: "string" } } });

export const flag = (about: string): Parameter => ({ about, schema: { type: "boolean" } });

export const amount = (about: string): Parameter => ({ about, schema: { type: "number", minimum: 0 } });

export function whole(about: string, minimum: number, maximum?: number): Parameter {
  return { about, schema: { type: "integer", minimum, ...(maximum === undefined ? {} : { maximum }) } };
}

export const oneOf = (about: string, ...values: readonly string[]): Parameter => ({
  about,
  schema: { type: "string", enum: values },
});

/** The cursor parameter of paginated lists. */
export const AFTER = text("The value of `next` from the previous page.");

/** The request header of the routes that read rows, which wait while a starting agent is catching up. */
export const CAUGHT_UP = {
  "patina-caught-up": oneOf(
    "With `required`, an agent that has not caught up rejects the request at once, and with `optional`, it responds at once. By default, it first waits for its peers' changes. If it still has not caught up, it sets this header to `false`.",
    "required",
    "optional",
  ),
};
