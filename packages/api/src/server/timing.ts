/** Reports how long each route takes until its answer begins. */
import type { MiddlewareHandler } from "hono";
import { matchedRoutes } from "hono/route";

export type OnAnswered = (route: string, status: number, seconds: number) => void;

export function timeRoutes(monotonicMs: () => number, onAnswered: OnAnswered): MiddlewareHandler {
  return async (c, next) => {
    const beganMs = monotonicMs();
    await next();
    const route = matchedRoutes(c).find(({ method }) => method !== "ALL");
    onAnswered(
      route === undefined ? "unknown" : `${route.method} ${route.path}`,
      c.res.status,
      (monotonicMs() - beganMs) / 1000,
    );
  };
}
