/**
 * The API routes behind `patina region undo` and `patina salvage`. A _rewrite_ sets a batch of rows back to an earlier
 * state, but skips any row that has a newer write. A _salvage file_ holds the rows that an agent saved before a restore
 * replaced its data; an operator can list, read and dismiss these files.
 */
import { type Answer, API, type Body, NDJSON } from "@patina/contract";
import type { Context, Hono } from "hono";
import { admittedRequestOf } from "../access/middleware.js";
import { bodyOf } from "../bodies/declared-body.js";
import type { EventsPort } from "../events-port.js";
import { serve } from "../serve.js";

export type SalvageFile = Answer<typeof API.listSalvage>["files"][number];
export type RewriteBatch = Body<typeof API.rewrite>;
export type RewriteAnswer = Answer<typeof API.rewrite>;

export interface SalvagePort {
  list(): Promise<readonly SalvageFile[]>;
  /** Streams a file's content. Throws `salvage-unknown`. */
  read(id: string): Promise<ReadableStream<Uint8Array>>;
  /** Stops reporting a file, which stays on the disk. Throws `salvage-unknown` or `store-failed`. */
  dismiss(id: string): Promise<void>;
}

export type RewritePort = (batch: RewriteBatch) => Promise<RewriteAnswer>;

export function addRewriteRoutes(app: Hono, rewrite: RewritePort, salvage: SalvagePort, events: EventsPort): void {
  serve(app, API.rewrite, async (c) => {
    const batch = await bodyOf(c, API.rewrite);
    const answer = await rewrite(batch);
    // `left` lists the rows that were not rewritten.
    const rows = batch.rows.length - answer.left.length;
    if (rows > 0 && !isLoggedByCaller(c))
      await events.recordRowCount(admittedRequestOf(c), { action: "undo", subject: batch.table }, rows);
    return answer;
  });
  serve(app, API.listSalvage, async () => ({ files: await salvage.list() }));
  serve(app, API.getSalvage, async (c) => {
    return c.body(await salvage.read(c.req.param("id")), 200, { "content-type": NDJSON });
  });
  serve(app, API.dismissSalvage, async (c) => {
    await salvage.dismiss(c.req.param("id"));
    if (!isLoggedByCaller(c))
      await events.recordDone(admittedRequestOf(c), { action: "dismiss", subject: "salvaged rows" });
    return { dismissed: c.req.param("id") };
  });
}

/**
 * Whether the command reports its whole undo, replay or dismissal to the event log itself. Such a command sends an
 * operation id. Commands of earlier releases send none, so the agent records the event for them.
 */
function isLoggedByCaller(c: Context): boolean {
  return new URLSearchParams(admittedRequestOf(c).operation).has("id");
}
