/**
 * Declares the kinds of access-control records in the replicated token table: tokens, revocations, join tokens and so
 * on. Apart from the tokens themselves, each record has an id with a prefix that no token can have, and stores its
 * details as JSON in the column `hash`. The records share this table because earlier releases know it, and so replicate
 * and restore them unchanged.
 *
 * Each kind has a template for its ids. For example, `origin:<token>` gives `origin:a1f3` for the token `a1f3`. A
 * placeholder that ends in dots may contain colons. `lifetime` only documents how long the records are kept.
 */
import { z } from "zod";
import { RECORD_TABLES } from "./cluster-records.ts";
import { type DetailsCodec, KeyTemplate, parsedJson, type RecordKind } from "./kind.ts";
import { timeMs } from "./detail-codecs.ts";

export type AccessKind<T> = RecordKind<T> & { readonly details: DetailsCodec<T> };

function json<T>(schema: z.ZodType<T>): DetailsCodec<T> {
  return { encode: (it) => JSON.stringify(it), decode: (text) => schema.safeParse(parsedJson(text)).data };
}

/** A signature that authorises a token, with the signer's certificate. */
const grant = z.object({ certificate: z.string(), signature: z.string(), at: timeMs });
/**
 * The default fields of a kind. `present` means that restoring a backup does not revert the record: it keeps the value
 * that it has in the cluster's latest replica.
 */
const inTokenTable = (form: string) => ({
  table: RECORD_TABLES.tokens,
  key: new KeyTemplate("id", form, ":"),
  restore: "present" as const,
});

export const ACCESS_RECORDS = {
  token: { ...inTokenTable("<token>"), lifetime: "until it is revoked, or has long expired" },
  /**
   * Records who created a token. Revoking any of the credentials in `issuers` revokes the token too. `keeper` is the
   * signature of an operator who later took the token over.
   */
  origin: {
    ...inTokenTable("origin:<token>"),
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
  /**
   * A restore keeps a revocation if any replica has it (`in-any-copy`). The latest replica alone is not enough, because
   * it may be that of the revoked host, and lack that host's own revocation.
   */
  revocation: {
    ...inTokenTable("revoked:<credential...>"),
    details: json(z.object({ by: z.string(), at: timeMs })),
    lifetime: "for ever",
    restore: "in-any-copy",
  },
  /** Postpones a token's expiry. The latest expiry wins, so the order in which extensions arrive does not matter. */
  extension: {
    ...inTokenTable("extended:<token>:<end>"),
    details: json(z.object({ expiresMs: timeMs, at: timeMs, grant: grant.optional() })),
    lifetime: "until the next one, or with its token",
  },
  joinToken: {
    ...inTokenTable("join:<token>"),
    details: json(
      z.object({ expiresMs: timeMs, networks: z.array(z.string()).readonly(), authority: z.string(), at: timeMs }),
    ),
    lifetime: "the latest 1,000",
  },
  /** Records that a credential, which is valid from `fromMs` to `endMs`, was in use at the time `at`. */
  use: {
    ...inTokenTable("used:<credential and end...>"),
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
  /** The URL of a worker that issues certificates to enrolling hosts. */
  signer: {
    ...inTokenTable("signer:<node>"),
    details: json(z.object({ url: z.url({ protocol: /^https$/ }) })),
    lifetime: "until its host is evicted, and another signer writes its own",
  },
} as const satisfies Record<string, RecordKind>;

export type DetailsOf<Kind> = Kind extends AccessKind<infer T> ? T : never;
