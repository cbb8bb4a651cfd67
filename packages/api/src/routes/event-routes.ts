/**
 * The API routes of the cluster's event log, the record of who did what. One route lists the events, for `patina
 * events`. With the other, a command reports an operation that spans many requests, such as an import, because only the
 * command knows when the operation starts and ends.
 */
import { AppError, readTime } from "@patina/base";
import { API, EVENTS_PAGE } from "@patina/contract";
import type { Hono } from "hono";
import { admittedRequestOf } from "../access/middleware.ts";
import { bodyOf } from "../bodies/declared-body.ts";
import type { EventsPort } from "../events-port.ts";
import { serve } from "../serve.ts";

export function addEventRoutes(app: Hono, events: EventsPort, wallMs: () => number): void {
  serve(app, API.listEvents, (c) => {
    const { since, action, limit } = c.req.query();
    return { events: events.list({ sinceMs: sinceMsOf(since, wallMs()), action, limit: limitOf(limit) }) };
  });
  serve(app, API.reportEvent, async (c) => {
    const { outcome, detail, ...reported } = await bodyOf(c, API.reportEvent);
    // A report without an outcome marks the start of the operation.
    return { id: await events.report(admittedRequestOf(c), reported, outcome && { outcome, detail }) };
  });
}

function sinceMsOf(text: string | undefined, nowMs: number): number {
  const atMs = text === undefined ? 0 : readTime(text, { nowMs })?.atMs;
  if (atMs !== undefined) return atMs;
  throw new AppError("bad-request", `since=${text} is not a time`, { hint: "Write ?since=2h, or a time in UTC." });
}

function limitOf(text: string | undefined): number {
  const limit = Number(text ?? EVENTS_PAGE.usual);
  if (Number.isInteger(limit) && limit >= 1 && limit <= EVENTS_PAGE.max) return limit;
  throw new AppError("bad-request", `limit=${text} is not a number from 1 to ${EVENTS_PAGE.max}`, {
    hint: `Write ?limit=${EVENTS_PAGE.usual}.`,
  });
}
