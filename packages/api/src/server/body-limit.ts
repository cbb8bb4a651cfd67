/**
 * Middleware that rejects request bodies above a size limit, and makes large bodies wait for room in the shared memory
 * budget (`BodyBudget`).
 *
 * Nearly all requests have a `content-length` header, which Node enforces, so checking the header is enough. Only
 * chunked bodies go through Hono's `bodyLimit`. That middleware converts the body into a web stream, and the conversion
 * takes longer than writing a small object.
 */
import type { IncomingMessage } from "node:http";
import { AppError } from "@patina/base";
import type { Context, MiddlewareHandler } from "hono";
import { bodyLimit } from "hono/body-limit";
import { admittedRequestOf } from "../access/middleware.ts";
import { problemResponse } from "../problem.ts";
import { BodyBudget, type BodyBudgetLimits, defaultBodyBudget } from "./body-budget.ts";

/** How long a large body may take to arrive. The time is limited because the body occupies part of the budget. */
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
  // Waits until the budget has room for `bytes`, and reserves that room while `work` runs. The room is charged to
  // `share`, which is the id of the caller's credential, or else the caller's address.
  const withReserved = async <T>(c: Context, bytes: number, work: () => Promise<T>): Promise<T> =>
    budget.withReservedBytes(admittedRequestOf(c).share, bytes, async () => withArrivalDeadline(c, work));
  return async (c, next) => {
    if (isUnlimited(c)) return next();
    if (c.req.header("transfer-encoding") !== undefined) {
      // A chunked body's size is unknown, so reserve the maximum size while reading the body.
      const sizeOrRejection = await withReserved(c, bytesMax, async () => {
        // Hono's middleware runs here without a next handler, only to read the body up to the limit.
        const refused = await limitChunked(c, async () => undefined);
        return refused ?? (await c.req.arrayBuffer()).byteLength;
      });
      // Then run the route with only the body's real size reserved.
      return typeof sizeOrRejection === "number" ? withReserved(c, sizeOrRejection, next) : sizeOrRejection;
    }
    // A request with neither `transfer-encoding` nor `content-length` has no body (RFC 9112, 6.3).
    const bytes = Number(c.req.header("content-length") ?? 0);
    if (bytes > bytesMax) return refuse();
    // A body of up to `freeBytes` needs no reservation. The limit on connections already bounds the total size of such
    // small bodies.
    return bytes <= limits.freeBytes ? next() : withReserved(c, bytes, next);
  };
}

/** Runs `work`, and closes the connection if the request's body has not arrived within `ARRIVES_WITHIN_MS`. */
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
