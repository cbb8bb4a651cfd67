/**
 * Serves `GET /v1/apps?limit=&after=&contains=` on a router, which lists the fleet's apps and their regions page by
 * page. The apps come from the router's in-memory map (`Fib`), which is already sorted by name.
 */
import { serve } from "@patina/api";
import { AppError } from "@patina/base";
import { API, APPS_PAGE_MAX } from "@patina/contract";
import type { Fib } from "@patina/placement";
import { Slices } from "@patina/system";
import type { Context, Hono } from "hono";

/**
 * How many names a search scans before it yields, which takes about two milliseconds. A search may scan millions of
 * names, and must not block lookups.
 */
const NAMES_PER_TURN = 5000;

export function addAppList(app: Hono, fib: Fib): void {
  serve(app, API.listIndexedApps, async (c) => {
    const limit = limitOf(c);
    // One extra name shows whether another page follows.
    const names = await firstAfter(fib, c.req.query("after") ?? "", limit + 1, c.req.query("contains")?.toLowerCase());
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

/** Returns the first `count` names after `after` that contain `part`, ignoring case. `part` must be in lower case. */
export async function firstAfter(fib: Fib, after: string, count: number, part = ""): Promise<readonly string[]> {
  const slices = new Slices();
  if (part === "") return fib.appsAfter(after, count);
  const matches: string[] = [];
  for (
    let last: string | undefined = after;
    last !== undefined && matches.length < count;
    await slices.yieldToRequests()
  ) {
    const names = fib.appsAfter(last, NAMES_PER_TURN);
    matches.push(...names.filter((name) => name.toLowerCase().includes(part)));
    last = names.at(-1);
  }
  return matches.slice(0, count);
}

function limitOf(c: Context): number {
  const limit = Number(c.req.query("limit") ?? APPS_PAGE_MAX);
  if (Number.isSafeInteger(limit) && limit >= 1 && limit <= APPS_PAGE_MAX) return limit;
  throw new AppError("bad-request", `limit=${c.req.query("limit")} is not a number from 1 to ${APPS_PAGE_MAX}`, {
    hint: "Use a value such as ?limit=50. The response's `next` field says where the next page begins.",
  });
}
