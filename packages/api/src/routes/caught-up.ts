/**
 * For the time after a start, when an agent has not yet caught up with its cluster and may lack rows. A query then waits
 * while the agent is fetching a peer's changes. Any response before it has caught up has the header
 * `patina-caught-up: false`. A request's header of that name chooses otherwise:
 *
 * - `required` has the request rejected at once, so that a client with other agents fails over.
 * - `optional` has it served at once.
 */
import { AppError } from "@patina/base";
import type { MiddlewareHandler } from "hono";
import { matchedRoutes } from "hono/route";
import { declarationOf } from "../serve.ts";

export const CAUGHT_UP_HEADER = "patina-caught-up";

export interface CatchingUp {
  /** False while this agent's replica may lack rows that its cluster has. */
  hasCaughtUp(): boolean;
  /** Resolves once the agent has caught up, or has no peer to wait for. Throws `not-ready` at a query's deadline. */
  waitForPeers(): Promise<void>;
}

export function notCaughtUp(): AppError {
  return new AppError("not-ready", "this agent has not caught up with its cluster, so it may lack rows", {
    hint: "Use another agent, or try again in a moment.",
  });
}

/** Resolves when an agent that has not caught up may serve a request with this header, and throws if it may not. */
export async function admitWhileBehind(agent: CatchingUp, header: unknown, readsRows: boolean): Promise<void> {
  if (header === "required") throw notCaughtUp();
  if (readsRows && header !== "optional") await agent.waitForPeers();
}

export function tellIfBehind(agent: CatchingUp): MiddlewareHandler {
  return async (c, next) => {
    if (agent.hasCaughtUp()) return next();
    const readsRows = matchedRoutes(c).some((it) => declarationOf(it)?.headers?.[CAUGHT_UP_HEADER] !== undefined);
    await admitWhileBehind(agent, c.req.header(CAUGHT_UP_HEADER), readsRows);
    const isBehind = !agent.hasCaughtUp();
    await next();
    if (isBehind) c.header(CAUGHT_UP_HEADER, "false");
  };
}
