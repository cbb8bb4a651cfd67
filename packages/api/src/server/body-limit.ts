/**
 * Refuses bodies above a limit. Nearly all requests declare their length, and Node enforces it, so the declared length
 * suffices. hono's own limit would first convert the body into a web stream, which takes longer than writing a small object.
 */
import type { IncomingMessage } from "node:http";
import { AppError } from "@patina/base";
import type { Context, MiddlewareHandler } from "hono";
import { bodyLimit } from "hono/body-limit";
import { leaseOf } from "../access/middleware.js";
import { problemResponse } from "../problem.js";
import { BodyBudget, type BodyBudgetLimits, defaultBodyBudget } from "./body-budget.js";

/** A large body has to arrive in this time, since it holds a part of the budget. Then its connection is closed. */
const ARRIVES_WITHIN_MS = 120_000;

/** Requests with `isUnlimited` pass, because their route reads the body in pieces. Others get `body-too-large`. */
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
  const inBudget = async <T>(c: Context, bytes: number, work: () => Promise<T>): Promise<T> =>
    budget.within(leaseOf(c).share, bytes, async () => inTime(c, work));
  return async (c, next) => {
    if (isUnlimited(c)) return next();
    if (c.req.header("transfer-encoding") !== undefined) {
      // Until it has arrived, a body in chunks counts as the largest. Afterwards it counts as what it is.
      const arrived = await inBudget(c, bytesMax, async () => {
        const refused = await limitChunked(c, async () => undefined);
        return refused ?? (await c.req.arrayBuffer()).byteLength;
      });
      return typeof arrived === "number" ? inBudget(c, arrived, next) : arrived;
    }
    // Without either header there is no body (RFC 9112, 6.3).
    const bytes = Number(c.req.header("content-length") ?? 0);
    if (bytes > bytesMax) return refuse();
    return bytes <= limits.freeBytes ? next() : inBudget(c, bytes, next);
  };
}

async function inTime<T>(c: Context, work: () => Promise<T>): Promise<T> {
  const incoming = (c.env as { readonly incoming?: IncomingMessage } | undefined)?.incoming;
  // The client may have left while it waited for room, and its body would then never end.
  if (incoming?.socket.destroyed === true) throw new AppError("bad-request", "the client closed the connection");
  const late = setTimeout(() => void (incoming?.complete === false && incoming.destroy()), ARRIVES_WITHIN_MS);
  try {
    return await work();
  } finally {
    clearTimeout(late);
  }
}
