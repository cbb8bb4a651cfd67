/**
 * The HTTP routes for an app's history and for the timeline of recent events. This file only parses the parameters and
 * encodes the responses. The caller supplies the data: a worker reads its local journal of machine changes, and a
 * router merges the responses of all regions.
 */
import { serve } from "@patina/api";
import { AppError, readTime } from "@patina/base";
import { API, HISTORY_PAGE, TIMELINE_PAGE } from "@patina/contract";
import type { History, PastMachines, Timeline } from "@patina/endpoints";
import type { Hono } from "hono";

export interface HistoryRange {
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly limit: number;
}

export interface TimelineRange {
  readonly sinceMs: number;
  readonly nowMs: number;
  /** The most entries to return of each kind. */
  readonly limit: number;
}

export interface HistoryPort {
  changes(app: string, range: HistoryRange): Promise<History>;
  machinesAt(app: string, atMs: number): Promise<PastMachines>;
}

export function addHistoryRoutes(app: Hono, history: HistoryPort, wallMs: () => number): void {
  serve(app, API.getHistory, async (c) => {
    const { since = "2h", until, limit } = c.req.query();
    const range = {
      sinceMs: timeIn(since, wallMs()),
      untilMs: until === undefined ? Infinity : timeIn(until, wallMs()),
      limit: limitIn(limit, HISTORY_PAGE),
    };
    // The response has one line per change, and a final `end` line that says how complete the history is.
    const { changes, ...end } = await history.changes(c.req.param("app"), range);
    return c.body([...changes, { end }].map((line) => `${JSON.stringify(line)}\n`).join(""), 200, {
      "content-type": "application/x-ndjson",
    });
  });
  serve(app, API.getPastMachines, async (c) => {
    return await history.machinesAt(c.req.param("app"), timeIn(c.req.query("at") ?? "0s", wallMs()));
  });
}

export function addTimelineRoute(
  app: Hono,
  timeline: (range: TimelineRange) => Promise<Timeline>,
  wallMs: () => number,
): void {
  serve(app, API.getTimeline, async (c) => {
    const { since = "1h", limit } = c.req.query();
    const nowMs = wallMs();
    return await timeline({ sinceMs: timeIn(since, nowMs), nowMs, limit: limitIn(limit, TIMELINE_PAGE) });
  });
}

function limitIn(text: string | undefined, { usual, max }: { readonly usual: number; readonly max: number }): number {
  const limit = Number(text ?? usual);
  if (Number.isInteger(limit) && limit >= 1 && limit <= max) return limit;
  throw new AppError("bad-request", `limit=${text} is not a number from 1 to ${max}`, {
    hint: `Write ?limit=${usual}.`,
  });
}

function timeIn(text: string, nowMs: number): number {
  const zoned = text.replace(/(T[\d:.]+) (\d\d:?\d\d)$/, "$1+$2"); // A plus in a URL arrives as a space.
  const time = readTime(zoned, { nowMs });
  if (time !== undefined) return time.atMs;
  throw new AppError("bad-request", `${text} is not a valid time`, {
    hint: "Write 2026-12-22T14:32:00Z, or an age such as 90s, 2h or 3d.",
  });
}
