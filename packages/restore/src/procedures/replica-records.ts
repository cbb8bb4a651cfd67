/**
 * Reads the records that a restore must not revert: tokens and revocations, administrative state such as drains
 * ("orders"), and the event log. They come from a replica, which here is a running agent or a restored checkpoint.
 *
 * Each replica also reports its "holdings": which numbered transactions (versions) it has from each writer (origin), as
 * in `{ a: "1-40" }`. If a replica lacks a token, they show whether the token was deleted or has not arrived yet.
 */
import { PatinaClient } from "@patina/api/client";
import { tipOf, type RevokedHost, revokedHostsIn } from "@patina/backup";
import { type RowWrite, asAppError, Ranges } from "@patina/base";
import { type ObjectStore, type Manifest, ChainSearch, hasAllWritesOf } from "@patina/checkpoint";
import { TOKENS, ORDERS, queryImage, EVENT_ROWS, HOST_REVOCATIONS } from "@patina/database";
import { mapLimited } from "@patina/operator";
import type { RunningAgent } from "./running-agents.ts";

export interface TokenRow {
  readonly values: RowWrite["values"];
  readonly origin: string;
  readonly version: number;
}

/** The records in one running agent or checkpoint. Readers return a list of one, or none if there are no records. */
export interface ReplicaRecords {
  /** The versions (numbered transactions) that the replica has from each origin, as in `{ a: "1-7,9" }`. */
  readonly holdings: Readonly<Record<string, string>>;
  /** The latest timestamp of those versions. */
  readonly latest?: bigint;
  /** Each token's row by id, with the version that wrote it. */
  readonly tokens: ReadonlyMap<string, TokenRow>;
  /** The result of the query `ORDER_ROWS`. */
  readonly orders?: Rows;
  /** The result of the query `EVENT_ROWS`. */
  readonly events?: Rows;
}

type Rows = readonly (readonly unknown[])[];

// `_patina_origins` has one row for each writer. Every replicated row records its last write in hidden columns: the
// writer (`_patina_origin`, which refers to `idx`), the version (`_patina_version`) and the timestamp (`_patina_hlc`).
const HOLDINGS = "SELECT origin, head, gaps, CAST(hlc AS TEXT) FROM _patina_origins";
const TOKEN_ROWS = `SELECT id, name, scope, hash, expires, origin, _patina_version FROM ${TOKENS.rows} JOIN _patina_origins ON idx = _patina_origin`;
const HAS_TOKENS = `SELECT 1 FROM sqlite_schema WHERE name = '${TOKENS.rows}'`;
const ORDER_ROWS = `SELECT worker, kind, active, detail, CAST(_patina_hlc AS TEXT), at FROM ${ORDERS.rows}`;
const HAS_ORDERS = `SELECT 1 FROM sqlite_schema WHERE name = '${ORDERS.rows}'`;

/**
 * Reads the records in a restored database. The result is empty for a database of the first release, which has no
 * tokens.
 */
export function recordsInDatabase(database: string): ReplicaRecords[] {
  if (queryImage(database, HAS_TOKENS).length === 0) return [];
  const orders = queryImage(database, HAS_ORDERS).length === 0 ? [] : queryImage(database, ORDER_ROWS);
  const events = queryImage(database, EVENT_ROWS);
  return [{ ...parseRecords(queryImage(database, HOLDINGS), queryImage(database, TOKEN_ROWS)), orders, events }];
}

/**
 * Reads a running agent's records. The result is empty if the agent runs the first release, or has stopped meanwhile.
 */
export async function recordsAtAgent(api: string): Promise<ReplicaRecords[]> {
  const query = async (sql: string): Promise<Rows> => (await new PatinaClient(api).query(sql)).rows;
  try {
    if ((await query(HAS_TOKENS)).length === 0) return [];
    // Read the versions first. Otherwise, a token that arrives between the two queries would look revoked.
    const replica = parseRecords(await query(HOLDINGS), await query(TOKEN_ROWS));
    const orders = (await query(HAS_ORDERS)).length === 0 ? [] : await query(ORDER_ROWS);
    return [{ ...replica, orders, events: await query(EVENT_ROWS) }];
  } catch (thrown) {
    if (asAppError(thrown).code === "agent-unreachable") return [];
    throw thrown;
  }
}

/** Converts the results of the queries `HOLDINGS` and `TOKEN_ROWS`. */
function parseRecords(origins: Rows, rows: Rows): ReplicaRecords {
  // A replica has an origin's versions from 1 to `head`, except for those in `gaps`.
  const holdings = origins.map(([origin, head, gaps]) => {
    const versions = Ranges.of(1, Number(head)).subtract(Ranges.parse(String(gaps)));
    return [String(origin), versions.toString()] as const;
  });
  const tokens = rows.map((row) => {
    const [id = "", name = "", scope = "", hash = "", expires = "", origin = "", version] = row.map(String);
    const values = { id, name, scope, hash, expires: BigInt(expires) };
    return [id, { values, origin, version: Number(version) }] as const;
  });
  const latest = origins.map((row) => BigInt(String(row[3]))).reduce((a, b) => (a > b ? a : b), 0n);
  return { holdings: Object.fromEntries(holdings), latest, tokens: new Map(tokens) };
}

/**
 * Returns the last checkpoint of each branch in the store, unless one of the replicas already has all its writes.
 * Backups branch if both sides of a network partition take checkpoints, for example. Throws if they cannot be read.
 */
export async function latestCheckpointsAheadOf(
  objects: ObjectStore,
  cluster: string,
  replicas: readonly ReplicaRecords[],
): Promise<Manifest[]> {
  const search = await ChainSearch.from(objects, cluster, "latest");
  const branches = (await search.next()) ?? [];
  return branches.map(tipOf).filter((tip) => !replicas.some((replica) => hasAllWritesOf(replica, tip)));
}

/** The hosts of `cluster` that any of these agents knows to be revoked. */
export async function revokedHostsOf(running: readonly RunningAgent[], cluster: string): Promise<RevokedHost[]> {
  // Agents with the same digest have the same records, so only one of them is asked.
  const agentUrlByDigest = new Map(running.map(({ preservedRecordsDigest, api }) => [preservedRecordsDigest, api]));
  return (await mapLimited([...agentUrlByDigest.values()], async (api) => revokedHostsAt(api, cluster))).flat();
}

/** The result is empty if the agent runs the first release, or has stopped meanwhile. */
async function revokedHostsAt(api: string, cluster: string): Promise<RevokedHost[]> {
  const client = new PatinaClient(api);
  try {
    if ((await client.query(HAS_TOKENS)).rows.length === 0) return [];
    return revokedHostsIn((await client.query(HOST_REVOCATIONS)).rows, cluster);
  } catch (thrown) {
    if (asAppError(thrown).code === "agent-unreachable") return [];
    throw thrown;
  }
}
