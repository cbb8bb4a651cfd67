/**
 * The API routes that find and repair damage in this agent's replica, for `patina quarantine` and `patina verify`. The
 * _quarantine_ holds replicated changes that could not be applied. A _bucket_ is a part of a table with its own digest
 * of row hashes. A _scrub_ finds the buckets whose rows do not match their digest, and a repair fetches such a bucket
 * from a peer.
 */
import { AppError, hlcToMs } from "@patina/base";
import { API, QUARANTINE_PAGE } from "@patina/contract";
import type { Context, Hono } from "hono";
import { admittedRequestOf } from "../access/middleware.ts";
import { bodyOf, validateBody } from "../bodies/declared-body.ts";
import type { EventsPort } from "../events-port.ts";
import type { IntegrityPort } from "../ports.ts";
import { serve } from "../serve.ts";

export function addIntegrityRoutes(app: Hono, integrity: IntegrityPort, events: EventsPort): void {
  serve(app, API.listQuarantine, (c) => {
    const limit = limitOf(c);
    const found = integrity.quarantined(cursorOf(c), limit);
    const last = found.at(-1);
    const changes = found.map(({ hlc, ...entry }) => ({ ...entry, written_ms: hlcToMs(hlc) }));
    // `next` is the cursor of the following page. A page that is not full is the last one.
    const next = last === undefined || found.length < limit ? null : `${last.origin}:${last.version}`;
    return { changes, next };
  });
  serve(app, API.retryQuarantine, async () => integrity.retryQuarantined());
  serve(app, API.discardQuarantined, async (c) => {
    const change = await bodyOf(c, API.discardQuarantined);
    const event = { action: "discard", subject: `change ${change.origin.slice(0, 8)} ${change.version}` };
    const discarded = integrity.discardQuarantined(change);
    if (discarded) await events.recordDone(admittedRequestOf(c), { ...event, isIdempotent: true });
    return { discarded };
  });
  serve(app, API.scrub, async () => ({ findings: await integrity.scrub() }));
  serve(app, API.getBucket, async (c) => {
    // The path's parameters have the same constraints as the body of a repair, so that route's schema validates them.
    const pathParameters = { table: c.req.param("table"), bucket: Number(c.req.param("bucket")) };
    const { table, bucket } = validateBody(API.repairBucket, pathParameters);
    return await integrity.bucket(table, bucket);
  });
  serve(app, API.repairBucket, async (c) => {
    const { table, bucket } = await bodyOf(c, API.repairBucket);
    return await integrity.repair(table, bucket);
  });
}

function limitOf(c: Context): number {
  const limit = Number(c.req.query("limit") ?? QUARANTINE_PAGE.usual);
  if (Number.isSafeInteger(limit) && limit >= 1 && limit <= QUARANTINE_PAGE.max) return limit;
  throw new AppError("bad-request", `limit=${c.req.query("limit")} is not a number from 1 to ${QUARANTINE_PAGE.max}`, {
    hint: `Write ?limit=${QUARANTINE_PAGE.usual}. The response's \`next\` says where the next page begins.`,
  });
}

function cursorOf(c: Context): { origin: string; version: number } | undefined {
  const text = c.req.query("after");
  if (text === undefined) return undefined;
  const [, origin, version] = /^([0-9a-f]{48}):(\d{1,16})$/.exec(text) ?? [];
  if (origin !== undefined) return { origin, version: Number(version) };
  throw new AppError("bad-request", `after=${text} is not the end of a page`, {
    hint: "Send `next` of the previous page unchanged.",
  });
}
