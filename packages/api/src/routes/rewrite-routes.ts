/** The agent's part of `patina region undo` and `patina salvage`. */
import { type Answer, API, type Body, NDJSON } from "@patina/contract";
import type { Hono } from "hono";
import { bodyOf } from "../bodies/declared-body.js";
import { serve } from "../serve.js";

export type SalvageFile = Answer<typeof API.listSalvage>["files"][number];
export type RewriteBatch = Body<typeof API.rewrite>;
export type RewriteAnswer = Answer<typeof API.rewrite>;

export interface SalvagePort {
  list(): Promise<readonly SalvageFile[]>;
  /** Throws `salvage-unknown`. */
  read(id: string): Promise<ReadableStream<Uint8Array>>;
  /** Throws `salvage-unknown` and `store-failed`. */
  dismiss(id: string): Promise<void>;
}

export type RewritePort = (batch: RewriteBatch) => Promise<RewriteAnswer>;

export function addRewriteRoutes(app: Hono, rewrite: RewritePort, salvage: SalvagePort): void {
  serve(app, API.rewrite, async (c) => rewrite(await bodyOf(c, API.rewrite)));
  serve(app, API.listSalvage, async () => ({ files: await salvage.list() }));
  serve(app, API.getSalvage, async (c) => {
    return c.body(await salvage.read(c.req.param("id")), 200, { "content-type": NDJSON });
  });
  serve(app, API.dismissSalvage, async (c) => {
    await salvage.dismiss(c.req.param("id"));
    return { dismissed: c.req.param("id") };
  });
}
