/**
 * Tells the readers of rows that this agent has not caught up. It still answers them, as earlier releases do, unless they ask for a
 * refusal: a reader that knows other agents is better served there.
 */
import { AppError } from "@patina/base";
import type { MiddlewareHandler } from "hono";

const HEADER = "patina-caught-up";

export function tellIfBehind(hasCaughtUp: () => boolean): MiddlewareHandler {
  return async (c, next) => {
    if (hasCaughtUp()) return next();
    if (c.req.header(HEADER) === "required") {
      throw new AppError("not-ready", "this agent has not caught up with its cluster, so it may lack rows", {
        hint: "Ask another agent, or again in a moment.",
      });
    }
    await next();
    c.header(HEADER, "false");
  };
}
