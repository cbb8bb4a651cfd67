/**
 * Middleware for the time after a start, when an agent has not yet caught up with its cluster and may lack rows. The
 * agent still serves requests, but adds the response header `patina-caught-up: false`. A client
 * that can use other agents sends `patina-caught-up: required`, and its request is then rejected, so that it fails
 * over.
 */
import { AppError } from "@patina/base";
import type { MiddlewareHandler } from "hono";

const HEADER = "patina-caught-up";

export function tellIfBehind(hasCaughtUp: () => boolean): MiddlewareHandler {
  return async (c, next) => {
    if (hasCaughtUp()) return next();
    if (c.req.header(HEADER) === "required") {
      throw new AppError("not-ready", "this agent has not caught up with its cluster, so it may lack rows", {
        hint: "Use another agent, or try again in a moment.",
      });
    }
    await next();
    c.header(HEADER, "false");
  };
}
