/**
 * Middleware that measures the latency of API requests for the agent's metrics. It measures the time until the response
 * begins, so a long stream does not count as slow. Requests are labelled with their route's pattern, not with their
 * actual path.
 */
import type { MiddlewareHandler } from "hono";
import { matchedRoutes } from "hono/route";

export type OnAnswered = (route: string, status: number, seconds: number) => void;

export function timeRoutes(monotonicMs: () => number, onAnswered: OnAnswered): MiddlewareHandler {
  return async (c, next) => {
    const beganMs = monotonicMs();
    await next();
    // Entries with the method `ALL` are middleware, not routes.
    const route = matchedRoutes(c).find(({ method }) => method !== "ALL");
    onAnswered(
      route === undefined ? "unknown" : `${route.method} ${route.path}`,
      c.res.status,
      (monotonicMs() - beganMs) / 1000,
    );
  };
}
