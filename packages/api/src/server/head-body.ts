/**
 * Middleware that cancels the response body of a HEAD request. Hono handles a HEAD by running the GET route, and then
 * never reads the body. For an endless stream, such as a watch, the subscription would otherwise stay open for ever.
 */
import type { MiddlewareHandler } from "hono";

export const endBodyOfHead: MiddlewareHandler = async (c, next) => {
  await next();
  if (c.req.method === "HEAD") await c.res.body?.cancel();
};
