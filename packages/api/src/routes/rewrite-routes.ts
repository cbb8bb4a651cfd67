/**
 * The agent's part of `patina region undo` and `patina salvage`.
 *
 *   POST   /v1/rewrites      gives rows an earlier state, each unless it has a newer write
 *   GET    /v1/salvage       the salvage files on this host that wait for an operator
 *   GET    /v1/salvage/:id   the rows of one
 *   DELETE /v1/salvage/:id   dismisses it; the file stays on the disk
 */
import { AppError } from "@patina/base";
import type { Hono } from "hono";
import { z } from "zod";
import { jsonBody } from "../bodies/json-body.js";
import { type RewriteAnswer, type RewriteBatch, rewriteBatch } from "../bodies/rewrite-batch.js";

export interface SalvageFile {
  /** The SHA-256 of its content, so that a copy of the file has the same id. */
  readonly id: string;
  readonly path: string;
  readonly bytes: number;
  /** The generation that an operator's rollback or restore opened; null if the agent put the rows aside on its own. */
  readonly rollback: number | null;
}

export interface SalvagePort {
  list(): Promise<readonly SalvageFile[]>;
  /** Throws `salvage-unknown`. */
  read(id: string): Promise<ReadableStream<Uint8Array>>;
  /** Throws `salvage-unknown` and `store-failed`. */
  dismiss(id: string): Promise<void>;
}

export type RewritePort = (batch: RewriteBatch) => Promise<RewriteAnswer>;

export function addRewriteRoutes(app: Hono, rewrite: RewritePort, salvage: SalvagePort): void {
  app.post("/v1/rewrites", async (c) => {
    const parsed = rewriteBatch.safeParse(await jsonBody(c));
    if (parsed.success) return c.json(await rewrite(parsed.data));
    throw new AppError("bad-request", `the body is not a batch of rewrites: ${z.prettifyError(parsed.error)}`, {
      hint: "Use `patina region undo` or `patina salvage replay`.",
    });
  });
  app.get("/v1/salvage", async (c) => c.json({ files: await salvage.list() }));
  app.get("/v1/salvage/:id", async (c) => {
    return c.body(await salvage.read(c.req.param("id")), 200, { "content-type": "application/x-ndjson" });
  });
  app.delete("/v1/salvage/:id", async (c) => {
    await salvage.dismiss(c.req.param("id"));
    return c.json({ dismissed: c.req.param("id") });
  });
}
