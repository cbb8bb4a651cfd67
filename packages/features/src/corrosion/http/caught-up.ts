/** Treats Corrosion's clients like those of Patina's own API while this agent has not caught up with its cluster. */
import { admitWhileBehind, CAUGHT_UP_HEADER } from "@patina/api";
import { asAppError } from "@patina/base";
import type { CorrosionAgent } from "../ports.ts";
import type { Request, Response } from "./exchange.ts";
import { refuse } from "./routes.ts";

type Listener = (request: Request, response: Response) => void;

/** Wraps a listener. The check runs before authentication, because an agent that is behind may not know a token yet. */
export function withCaughtUpCheck({ catchingUp }: CorrosionAgent, next: Listener): Listener {
  const admit = async (request: Request, response: Response): Promise<void> => {
    const readsRows = /^\/v1\/(queries|subscriptions)\b/.test(request.url ?? "");
    try {
      await admitWhileBehind(catchingUp, request.headers[CAUGHT_UP_HEADER], readsRows);
    } finally {
      if (!catchingUp.hasCaughtUp()) response.setHeader(CAUGHT_UP_HEADER, "false");
    }
    // A subscription would never learn that its client has already left.
    if (!request.socket.destroyed) next(request, response);
  };
  return (request, response) => {
    if (catchingUp.hasCaughtUp()) return next(request, response);
    admit(request, response)
      .catch((thrown: unknown) => refuse(request, response, asAppError(thrown)))
      .catch(() => response.destroy());
  };
}
