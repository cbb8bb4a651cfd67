/**
 * The API routes behind `patina region undo` and `patina salvage`. A _rewrite_ sets a batch of rows back to an earlier
 * state, but skips any row that has a newer write. A _salvage file_ holds the rows that an agent saved when a restore
 * replaced its data; an operator can list, read and dismiss these files.
 */
import { type Answer, API, type Body, NDJSON } from "@patina/contract";
import type { Hono } from "hono";
import { admittedRequestOf } from "../access/middleware.ts";
import { bodyOf } from "../bodies/declared-body.ts";
import type { EventsPort } from "../events-port.ts";
import type { Requester } from "../ports.ts";
import { serve } from "../serve.ts";

const ID_CHARS_SHOWN = 12;

export type SalvageFile = Answer<typeof API.listSalvage>["files"][number];
export type UnsavedRows = Answer<typeof API.listUnsavedRows>["unsaved"][number];
export type RewriteBatch = Body<typeof API.rewrite>;
export type RewriteAnswer = Answer<typeof API.rewrite>;

export interface SalvagePort {
  unsaved(): readonly UnsavedRows[];
  /** Waits for files that are being written, and throws `not-ready` if that takes too long. */
  list(): Promise<readonly SalvageFile[]>;
  /** Streams a file's content. Throws `salvage-unknown`. */
  read(id: string): Promise<ReadableStream<Uint8Array>>;
  /** Stops reporting a file, which stays on the disk. Throws `salvage-unknown` or `store-failed`. */
  dismiss(id: string): Promise<void>;
}

export type RewritePort = (batch: RewriteBatch, asker: Requester) => Promise<RewriteAnswer>;

export function addRewriteRoutes(app: Hono, rewrite: RewritePort, salvage: SalvagePort, events: EventsPort): void {
  serve(app, API.rewrite, async (c) => rewrite(await bodyOf(c, API.rewrite), admittedRequestOf(c)));
  serve(app, API.listUnsavedRows, () => ({ unsaved: salvage.unsaved() }));
  serve(app, API.listSalvage, async () => ({ files: await salvage.list() }));
  serve(app, API.getSalvage, async (c) => {
    return c.body(await salvage.read(c.req.param("id")), 200, { "content-type": NDJSON });
  });
  serve(app, API.dismissSalvage, async (c) => {
    const id = c.req.param("id");
    await salvage.dismiss(id);
    const subject = `salvage file ${id.slice(0, ID_CHARS_SHOWN)}`;
    await events.recordDone(admittedRequestOf(c), { action: "dismiss", subject, isIdempotent: true });
    return { dismissed: id };
  });
}
