/**
 * Tells Corrosion's clients when this agent has not yet caught up with its cluster, and may therefore be missing rows.
 * Responses then carry `patina-caught-up: false`, and requests that send `patina-caught-up: required` are rejected.
 * Patina's own API does the same in a Hono middleware, but this listener does not use Hono.
 */
import { AppError } from "@patina/base";
import type { CorrosionAgent } from "../ports.ts";
import type { Request, Response } from "./exchange.ts";
import { refuse } from "./routes.ts";

const HEADER = "patina-caught-up";

type Listener = (request: Request, response: Response) => void;

/** Wraps a listener. The check runs before authentication, because an agent that is behind may not know a token yet. */
export function withCaughtUpCheck(agent: CorrosionAgent, next: Listener): Listener {
  return (request, response) => {
    if (agent.hasCaughtUp()) return next(request, response);
    response.setHeader(HEADER, "false");
    if (request.headers[HEADER] !== "required") return next(request, response);
    refuse(
      request,
      response,
      new AppError("not-ready", "this agent has not caught up with its cluster, so it may lack rows", {
        hint: "Use another agent, or try again in a moment.",
      }),
    );
  };
}
