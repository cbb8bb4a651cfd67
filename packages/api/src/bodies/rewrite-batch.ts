/** The body and the answer of `POST /v1/rewrites`. */
import { z } from "zod";

/** One transaction, short enough for the thread that also answers requests. */
export const REWRITE_ROWS_MAX = 250;

const row = z.strictObject({
  values: z.base64().describe("In the order of `columns` and in the encoding of changes: JSON cannot tell 1 from 1.0."),
  deleted: z.boolean(),
  unless_after: z
    .string()
    .regex(/^\d{1,20}$/)
    .describe("The row is left alone if it was written or deleted after this stamp."),
});

export const rewriteBatch = z.strictObject({
  generation: z.number().int(),
  table: z.string().min(1),
  columns: z.array(z.string()),
  stand_in: z.boolean().describe("Writes for owners that have no running agent."),
  rows: z.array(row).max(REWRITE_ROWS_MAX),
});
export type RewriteBatch = z.infer<typeof rewriteBatch>;

export interface RewriteAnswer {
  /** The rows that do not have the wanted state now, by their place in the batch. */
  readonly left: readonly { readonly row: number; readonly why: "newer" | "refused"; readonly detail?: string }[];
}
