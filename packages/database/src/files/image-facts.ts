/**
 * Describes a database for a checkpoint's manifest: its cluster and schema, the versions (transactions) that it has of
 * each origin (writer), and its digest, which is a fingerprint of all rows.
 */
import { heldVersions } from "@patina/base";
import { type Database } from "@patina/sqlite";
import { Digest, sumText } from "../log/digest.ts";
import { tablesOf } from "../tables/hidden.ts";
import { readMeta } from "../tables/layout.ts";
import { CHECKPOINTS_TABLE } from "../tables/checkpoint-notes.ts";
import { MEMBERS_TABLE } from "../tables/members.ts";
import { Origins } from "../log/origins.ts";
import { parseSchema } from "../tables/schema.ts";
import { quoteName } from "../sql/tokens.ts";

/** Tables about the cluster itself. The digest of the data leaves them out, since a restore changes them. */
export const OWN_TABLES: readonly string[] = [MEMBERS_TABLE.name, CHECKPOINTS_TABLE.name];

/** The description of a database that goes into a checkpoint's manifest. */
export interface ImageFacts {
  readonly cluster: string;
  readonly generation: number;
  readonly schema: { readonly hash: string; readonly sql: string };
  /** False while the replica is catching up, and lacks some rows until further transactions arrive. */
  readonly isWhole: boolean;
  /** The versions that the database holds of each origin, as text such as `1-40,42`. */
  readonly holdings: Readonly<Record<string, string>>;
  /** The latest timestamp in the database, in decimal. */
  readonly hlc: string;
  /** The state digest, 64 hex digits. */
  readonly digest: string;
  readonly tables: Readonly<Record<string, { readonly rows: number | null; readonly digest: string }>>;
}

/**
 * Describes a database for its manifest, inside the caller's transaction if there is one. Counting rows reads all of
 * them, so by default each table's `rows` is null.
 */
export function readFacts(db: Database, extent: "with rows counted" | "cheaply" = "cheaply"): ImageFacts {
  const sql = readMeta(db, "schema") ?? "";
  const schema = parseSchema(sql);
  const origins = new Origins(db);
  const digest = new Digest(db);
  const sums = new Map(digest.tables());
  const tables = tablesOf(db, schema).map(({ name, rowsTable }) => {
    const tableDigest = sums.get(name) ?? sumText(0n);
    const rows = extent === "cheaply" ? null : countRows(db, rowsTable);
    return [name, { rows, digest: tableDigest }] as const;
  });
  const holdings = [...origins.holdings()].map(([origin, holding]) => {
    return [origin, heldVersions(holding).toString()] as const;
  });
  return {
    cluster: readMeta(db, "cluster") ?? "",
    generation: Number(readMeta(db, "generation") ?? 0),
    schema: { hash: schema.hash, sql },
    isWhole: origins.isComplete,
    holdings: Object.fromEntries(holdings.sort((a, b) => (a[0] < b[0] ? -1 : 1))),
    hlc: String(origins.latestTimestamp()),
    digest: digest.total(OWN_TABLES).toString("hex"),
    tables: Object.fromEntries(tables),
  };
}

function countRows(db: Database, table: string): number {
  const sql = `SELECT count(*) FROM ${quoteName(table)}`;
  return db.prepare(sql).pluck().get() as number;
}
