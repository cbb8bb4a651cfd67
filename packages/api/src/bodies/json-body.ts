/**
 * Reads the body of an API request as JSON. Routes use this instead of Hono's own parser, because it keeps large
 * numbers exact, limits the size of lists, and reports invalid input as `bad-request`.
 */
import { AppError } from "@patina/base";
import type { Context } from "hono";
import { parseExactly } from "./exact-json.ts";
import type { ListLimit } from "./json-limits.ts";

const utf8 = new TextDecoder("utf-8", { fatal: true });

/** Throws `bad-request` for invalid JSON, and for invalid UTF-8, which would otherwise turn into question marks. */
export async function jsonBody(c: Context, lists?: ListLimit, parse = parseExactly): Promise<unknown> {
  const bytes = await c.req.arrayBuffer();
  let text: string;
  try {
    text = utf8.decode(bytes);
  } catch (cause) {
    throw new AppError("bad-request", "the body is not valid UTF-8", { cause, hint: "Send the text as UTF-8." });
  }
  try {
    return parse(text, lists);
  } catch (cause) {
    if (cause instanceof AppError) throw cause;
    throw new AppError("bad-request", "the body is not JSON", { cause, hint: "Send a JSON document." });
  }
}
