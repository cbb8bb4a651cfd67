/**
 * Middleware that rejects request bodies above a size limit, and makes large bodies wait for room in the shared memory
 * budget (`BodyBudget`). Nearly all requests declare their length, which Node enforces, so checking that header is
 * enough. Hono's own limit is used only for chunked bodies, because it first converts the body into a web stream, which
 * takes longer than writing a small object.
 */
import type { IncomingMessage } from "node:http";
import { AppError } from "@patina/base";
import type { Context, MiddlewareHandler } from "hono";
import { bodyLimit } from "hono/body-limit";
import { leaseOf } from "../access/middleware.js";
import { problemResponse } from "../problem.js";
import { BodyBudget, type BodyBudgetLimits, defaultBodyBudget } from "./body-budget.js";

/** A large body must arrive within this time, or its connection is closed, because it occupies a part of the budget. */
const ARRIVES_WITHIN_MS = 120_000;

/**
 * Rejects a body above `bytesMax` with `body-too-large`. Requests for which `isUnlimited` is true are exempt, because
 * their route reads the body in pieces.
 */
export function limitBodies(
  bytesMax: number,
  isUnlimited: (c: Context) => boolean,
  limits: BodyBudgetLimits = defaultBodyBudget,
): MiddlewareHandler {
  const refuse = (): Response => {
    const message = `the body has more than ${bytesMax} bytes`;
    const hint = "Split the request, or stream objects to /v1/tables/TABLE/rows as application/x-ndjson.";
    return problemResponse(new AppError("body-too-large", message, { hint }));
  };
  const limitChunked = bodyLimit({ maxSize: bytesMax, onError: refuse });
  const budget = new BodyBudget(limits);
  // Waits until `bytes` fit in the budget, and reserves them while `work` runs. `share` identifies the caller, by its
  // credential or else its address.
  const withReserved = async <T>(c: Context, bytes: number, work: () => Promise<T>): Promise<T> =>
    budget.within(leaseOf(c).share, bytes, async () => withArrivalDeadline(c, work));
  return async (c, next) => {
    if (isUnlimited(c)) return next();
    if (c.req.header("transfer-encoding") !== undefined) {
      // A chunked body has no declared length, so first read it with the maximum reserved.
      const sizeOrRejection = await withReserved(c, bytesMax, async () => {
        // Hono's middleware runs here without a next handler, only to read the body up to the limit.
        const refused = await limitChunked(c, async () => undefined);
        return refused ?? (await c.req.arrayBuffer()).byteLength;
      });
      // Then run the route with only the body's real size reserved.
      return typeof sizeOrRejection === "number" ? withReserved(c, sizeOrRejection, next) : sizeOrRejection;
    }
    // Without either header there is no body (RFC 9112, 6.3).
    const bytes = Number(c.req.header("content-length") ?? 0);
    if (bytes > bytesMax) return refuse();
    // Small bodies (up to `freeBytes`) are exempt from the budget, because the limit on connections bounds their total.
    return bytes <= limits.freeBytes ? next() : withReserved(c, bytes, next);
  };
}

async function withArrivalDeadline<T>(c: Context, work: () => Promise<T>): Promise<T> {
  const incoming = (c.env as { readonly incoming?: IncomingMessage } | undefined)?.incoming;
  // The client may have disconnected while it waited for the budget, and reading its body would then never finish.
  if (incoming?.socket.destroyed === true) throw new AppError("bad-request", "the client closed the connection");
  const deadlineTimer = setTimeout(() => {
    if (incoming?.complete === false) incoming.destroy();
  }, ARRIVES_WITHIN_MS);
  try {
    return await work();
  } finally {
    clearTimeout(deadlineTimer);
  }
}
