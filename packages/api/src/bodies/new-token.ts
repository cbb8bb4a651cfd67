/** The bodies of requests for a new token, and for a revocation. */
import { APP_PATTERN } from "@patina/base";
import { CREDENTIAL_ID } from "@patina/security";
import { z } from "zod";
import { LEVELS } from "../rights.js";

const YEAR_SECONDS = 366 * 86_400;
const PATTERNS_MAX = 32;

/** A token whose text the operator has made, and never sends. */
const signed = z.strictObject({
  id: z.string().regex(/^[0-9a-f]{16}$/),
  hash: z.string().regex(/^[0-9a-f]{64}$/),
  certificate: z.base64().max(4096),
  signature: z.base64().max(200),
  /** Unix ms. The token expires `expires_in_seconds` later. */
  at: z.number().int().positive(),
});

export const newToken = z
  .strictObject({
    /** Who will use it, for lists and the log. */
    name: z.string().max(100).default(""),
    right: z.enum(LEVELS),
    /** Whole names, or the start of names and a `*`. */
    apps: z
      .array(z.string().regex(APP_PATTERN, { error: "must be an app's name, or the start of names and a *" }))
      .min(1)
      .max(PATTERNS_MAX)
      .optional(),
    /** Up to ten years. */
    expires_in_seconds: z
      .number()
      .int()
      .positive()
      .max(10 * YEAR_SECONDS),
    signed: signed.optional(),
  })
  .refine(({ right, apps }) => right !== "operate" || apps === undefined, {
    error: "an operator cannot be limited to apps: it could make itself another token",
  });

export type NewToken = z.infer<typeof newToken>;

export const newRevocation = z.strictObject({
  id: z.string().regex(CREDENTIAL_ID, { error: "must be token:ID, certificate:SERIAL or host:CLUSTER/NODE" }),
});
