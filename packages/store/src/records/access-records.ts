/**
 * The records in the table of tokens. Their ids have a prefix, which no bearer token can have, and `hash` has their details as JSON. Earlier
 * releases know the table, so they replicate and restore these rows unchanged.
 */
import type { RowWrite, SqlValue } from "@patina/base";
import { z } from "zod";
import { rowsTable } from "../tables/layout.js";
import { RECORD_TABLES, TIME_MS_MAX } from "./cluster-records.js";
import { type Details, KeyForm, parsedJson, type RecordKind } from "./kind.js";

export type AccessKind<T> = RecordKind<T> & { readonly details: Details<T> };

function json<T>(schema: z.ZodType<T>): Details<T> {
  return { encode: (it) => JSON.stringify(it), decode: (text) => schema.safeParse(parsedJson(text)).data };
}

const timeMs = z.number().min(0).max(TIME_MS_MAX);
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

interface Reader {
  read(sql: string, params?: readonly SqlValue[]): readonly (readonly unknown[])[];
}

/** Undefined if there is none, or its details do not fit the schema. */
export function readRecord<T>(
  store: Reader,
  { table, key, details }: AccessKind<T>,
  ...parts: readonly string[]
): T | undefined {
  const [row] = store.read(`SELECT hash FROM ${rowsTable(table)} WHERE id = ?`, [key.of(...parts)]);
  return row && details.decode(String(row[0]));
}

/** The records of a kind whose keys begin with `first`, each with the parts of its key. Undefined details do not fit the schema. */
export function readRecords<T>(
  store: Reader,
  { table, key, details }: AccessKind<T>,
  ...first: readonly string[]
): { readonly parts: readonly string[]; readonly details: T | undefined }[] {
  const rows = store.read(`SELECT id, hash FROM ${rowsTable(table)} WHERE id > ? AND id < ?`, key.boundsOf(...first));
  return rows.flatMap(([id, text]) => {
    const parts = key.partsIn(String(id));
    return parts === undefined ? [] : { parts, details: details.decode(String(text)) };
  });
}

/** The valid records of a kind whose key has one part, by that part. */
export function recordsById<T>(store: Reader, kind: AccessKind<T>): Map<string, T> {
  const all = readRecords(store, kind);
  return new Map(
    all.flatMap(({ parts: [id = ""], details }) => (details === undefined ? [] : [[id, details] as const])),
  );
}

export function recordRow<T>({ table, key, details }: AccessKind<T>, parts: readonly string[], value: T): RowWrite {
  const values = {
    id: key.of(...parts),
    name: "a record, and no token",
    scope: "",
    hash: details.encode(value),
    expires: 0n,
  };
  return { table, values };
}

export function recordDeletion({ table, key }: Pick<RecordKind, "table" | "key">, parts: readonly string[]): RowWrite {
  return { table, values: { [key.column]: key.of(...parts) }, deleted: true };
}

/** The rows `credential, atMs, origin` of the revocations of hosts. Commands also send it to agents of earlier releases. */
export const HOST_REVOCATIONS = `SELECT substr(id, ${ACCESS_RECORDS.revocation.key.of("").length + 1}), json_extract(hash, '$.at'), origin
  FROM ${rowsTable(RECORD_TABLES.tokens)} JOIN _patina_origins ON idx = _patina_origin
  WHERE id GLOB '${ACCESS_RECORDS.revocation.key.of("host:*")}' AND json_valid(hash)`;
