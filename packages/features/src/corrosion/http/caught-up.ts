/**
 * Tells clients that this agent has not caught up, with the header and the refusal of Patina's own API. That API does it in a
 * middleware of hono, which this listener does not use.
 */
import { AppError } from "@patina/base";
import type { CorrosionAgent } from "../ports.js";
import { Exchange, JSON_TYPE, type Request, type Response } from "./exchange.js";
import { otherRefusal } from "./wording.js";

const HEADER = "patina-caught-up";

type Listener = (request: Request, response: Response) => void;

/** It comes before the check of the caller, since such an agent may not know a token yet. */
export function tellingIfBehind(agent: CorrosionAgent, next: Listener): Listener {
  return (request, response) => {
    if (agent.hasCaughtUp()) return next(request, response);
    response.setHeader(HEADER, "false");
    if (request.headers[HEADER] !== "required") return next(request, response);
    const { status, message } = otherRefusal(
      new AppError("not-ready", "this agent has not caught up with its cluster, so it may lack rows", {
        hint: "Ask another agent, or again in a moment.",
      }),
    );
    new Exchange(request, response).answer(status, message, JSON_TYPE);
  };
}
