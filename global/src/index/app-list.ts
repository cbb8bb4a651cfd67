/**
 * Serves `GET /v1/apps?limit=&after=` in the order of names. The map has another order, and copying or sorting it for each page
 * would cost too much. So each request walks it once and keeps the names for its page.
 */
import { setImmediate } from "node:timers/promises";
import { serve } from "@patina/api";
import { AppError } from "@patina/base";
import { API, APPS_PAGE_MAX } from "@patina/contract";
import type { Fib } from "@patina/router";
import type { Context, Hono } from "hono";

/** Names per step of about two milliseconds. There may be a million, and resolutions must not wait. */
const NAMES_PER_TURN = 5000;

export function addAppList(app: Hono, fib: Fib): void {
  serve(app, API.listIndexedApps, async (c) => {
    const limit = limitOf(c);
    const names = await firstAfter(
      fib.apps(),
      c.req.query("after") ?? "",
      limit + 1,
      c.req.query("contains")?.toLowerCase(),
    );
    const page = names.slice(0, limit);
    const apps = page.map((name) => {
      return { app: name, regions: fib.lookup(name).map(({ region, class: cls }) => ({ region, class: cls })) };
    });
    return {
      total: fib.size,
      apps: apps.filter(({ regions }) => regions.length > 0), // Leaves out apps that disappeared during the walk.
      next: names.length > limit ? (page.at(-1) ?? null) : null,
    };
  });
}

/** The first `count` names after `after` that have `part`, which is in lower case. */
export async function firstAfter(
  names: Iterable<string>,
  after: string,
  count: number,
  part = "",
): Promise<readonly string[]> {
  const kept: string[] = [];
  /** Names from here on do not belong to the page. */
  let end: string | undefined;
  let walked = 0;
  for (const name of names) {
    if (++walked % NAMES_PER_TURN === 0) await setImmediate();
    if (name <= after || (end !== undefined && name >= end)) continue;
    if (part !== "" && !name.toLowerCase().includes(part)) continue;
    kept.push(name);
    if (kept.length < 2 * count) continue;
    kept.sort().splice(count);
    end = kept.at(-1);
  }
  return kept.sort().slice(0, count);
}

function limitOf(c: Context): number {
  const limit = Number(c.req.query("limit") ?? APPS_PAGE_MAX);
  if (Number.isSafeInteger(limit) && limit >= 1 && limit <= APPS_PAGE_MAX) return limit;
  throw new AppError("bad-request", `limit=${c.req.query("limit")} is not a number from 1 to ${APPS_PAGE_MAX}`, {
    hint: "Write ?limit=50; `next` of the answer is where the next page begins.",
  });
}
