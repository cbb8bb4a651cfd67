/**
 * The records in the table of tokens. Their ids have a prefix, which no bearer token can have, and `hash` has their details as JSON. Earlier
 * releases know the table, so they replicate and restore these rows unchanged.
 */
import { z } from "zod";
import { RECORD_TABLES, timeMs } from "./cluster-records.js";
import { type Details, KeyForm, parsedJson, type RecordKind } from "./kind.js";

export type AccessKind<T> = RecordKind<T> & { readonly details: Details<T> };

function json<T>(schema: z.ZodType<T>): Details<T> {
  return { encode: (it) => JSON.stringify(it), decode: (text) => schema.safeParse(parsedJson(text)).data };
}

const grant = z.object({ certificate: z.string(), signature: z.string(), at: timeMs });
const ofTokens = (form: string) => ({
  table: RECORD_TABLES.tokens,
  key: new KeyForm("id", form, ":"),
  restore: "present" as const,
});

export const ACCESS_RECORDS = {
  token: { ...ofTokens("<token>"), lifetime: "until it is revoked, or has long expired" },
  /** Who made the token. */
  origin: {
    ...ofTokens("origin:<token>"),
    details: json(
      z.object({
        by: z.string(),
        issuers: z.array(z.string()).readonly(),
        at: timeMs,
        grant: grant.optional(),
        keeper: grant.extend({ expiresMs: timeMs }).optional(),
      }),
    ),
    lifetime: "with its token",
  },
  revocation: {
    ...ofTokens("revoked:<credential...>"),
    details: json(z.object({ by: z.string(), at: timeMs })),
    lifetime: "for ever",
    restore: "in-any-copy",
  },
  /** The latest end counts, so two extensions need no order. */
  extension: {
    ...ofTokens("extended:<token>:<end>"),
    details: json(z.object({ expiresMs: timeMs, at: timeMs, grant: grant.optional() })),
    lifetime: "until the next one, or with its token",
  },
  joinToken: {
    ...ofTokens("join:<token>"),
    details: json(
      z.object({ expiresMs: timeMs, networks: z.array(z.string()).readonly(), authority: z.string(), at: timeMs }),
    ),
    lifetime: "the latest 1,000",
  },
  /** A credential was seen `at` that time, in the term from `fromMs` to `endMs`. */
  use: {
    ...ofTokens("used:<credential and end...>"),
    details: json(
      z.object({
        kind: z.enum(["token", "certificate"]),
        id: z.string(),
        name: z.string(),
        fromMs: timeMs,
        endMs: timeMs,
        at: timeMs,
      }),
    ),
    lifetime: "until that term has long ended",
  },
  signer: {
    ...ofTokens("signer:<node>"),
    details: json(z.object({ url: z.url({ protocol: /^https$/ }) })),
    lifetime: "until its host is evicted, and another signer writes its own",
  },
} as const satisfies Record<string, RecordKind>;

export type DetailsOf<Kind> = Kind extends AccessKind<infer T> ? T : never;
