/** The routes for an app's history, which a region answers from its journal and a router from all regions. */
import { serve } from "@patina/api";
import { AppError, durationMs } from "@patina/base";
import { API, HISTORY_PAGE } from "@patina/contract";
import type { History, PastMachines } from "@patina/endpoints";
import type { Hono } from "hono";

export interface HistoryRange {
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly limit: number;
}

export interface HistoryPort {
  changes(app: string, range: HistoryRange): Promise<History>;
  machinesAt(app: string, atMs: number): Promise<PastMachines>;
}

/** A larger age is no date any more. */
const AGE_MS_MAX = 100_000 * 86_400_000;

export function addHistoryRoutes(app: Hono, history: HistoryPort, wallMs: () => number): void {
  serve(app, API.getHistory, async (c) => {
    const { since = "2h", until, limit: text } = c.req.query();
    const limit = Number(text ?? HISTORY_PAGE.usual);
    if (!Number.isInteger(limit) || limit < 1 || limit > HISTORY_PAGE.max) {
      throw new AppError("bad-request", `limit=${text} is not a number from 1 to ${HISTORY_PAGE.max}`);
    }
    const range = {
      sinceMs: timeIn(since, wallMs()),
      untilMs: until === undefined ? Infinity : timeIn(until, wallMs()),
      limit,
    };
    const { changes, ...end } = await history.changes(c.req.param("app"), range);
    return c.body([...changes, { end }].map((line) => `${JSON.stringify(line)}\n`).join(""), 200, {
      "content-type": "application/x-ndjson",
    });
  });
  serve(app, API.getPastMachines, async (c) => {
    return await history.machinesAt(c.req.param("app"), timeIn(c.req.query("at") ?? "0s", wallMs()));
  });
}

function timeIn(text: string, nowMs: number): number {
  const ageMs = durationMs(text);
  if (ageMs !== undefined && ageMs <= AGE_MS_MAX) return Math.floor(nowMs - ageMs);
  const zoned = text.replace(/(T[\d:.]+) (\d\d:?\d\d)$/, "$1+$2"); // A plus in a URL arrives as a space.
  const atMs = /^\d{4}-\d\d-\d\dT.*(Z|[+-]\d\d:?\d\d)$/i.test(zoned) ? Date.parse(zoned) : NaN;
  if (!Number.isNaN(atMs)) return atMs;
  throw new AppError("bad-request", `${text} is no time`, {
    hint: "Write 2026-12-22T14:32:00Z, or an age such as 90s, 2h or 3d.",
  });
}
