/**
 * Collects the records that a restore must not revert: tokens and revocations, administrative state such as drains and
 * removals ("orders"), and the event log. Otherwise, restoring yesterday's checkpoint would make a token that was
 * revoked today valid again. The records are read from running agents and from the latest checkpoint. These replicas
 * may disagree, so their records are merged.
 */
import { PatinaClient } from "@patina/api/client";
import { asAppError, Ranges, type RowWrite } from "@patina/base";
import { ChainSearch, includes, type Manifest, type ObjectStore } from "@patina/checkpoint";
import { mapLimited } from "@patina/operator";
import {
  ACCESS_RECORDS,
  EVENT_ROWS,
  eventRow,
  HOST_REVOCATIONS,
  recordKindOf,
  ORDERS,
  queryImage,
  TOKENS,
} from "@patina/database";
import { type RevokedHost, revokedHostsIn, tipOf } from "@patina/backup";
import type { RunningAgent } from "./agents.js";

interface TokenRow {
  readonly values: RowWrite["values"];
  readonly origin: string;
  readonly version: number;
}

/** The records in one replica of the current generation, which is either a running agent or a checkpoint. */
export interface ReplicaRecords {
  /** The versions (numbered transactions) that the replica has from each origin, in the format of a manifest. */
  readonly holdings: Readonly<Record<string, string>>;
  /** Each token's row by id, with the version that wrote it. */
  readonly tokens: ReadonlyMap<string, TokenRow>;
  /** The result of the query `ORDER_ROWS`. */
  readonly orders?: Rows;
  /** The result of the query `EVENT_ROWS`. */
  readonly events?: Rows;
}

type Rows = readonly (readonly unknown[])[];

const HOLDINGS = "SELECT origin, head, gaps FROM _patina_origins";
const TOKEN_ROWS = `SELECT id, name, scope, hash, expires, origin, _patina_version FROM ${TOKENS.rows} JOIN _patina_origins ON idx = _patina_origin`;
const HAS_TOKENS = `SELECT 1 FROM sqlite_schema WHERE name = '${TOKENS.rows}'`;
const ORDER_ROWS = `SELECT worker, kind, active, detail, CAST(_patina_hlc AS TEXT), at FROM ${ORDERS.rows}`;
const HAS_ORDERS = `SELECT 1 FROM sqlite_schema WHERE name = '${ORDERS.rows}'`;

/**
 * Merges the replicas' tokens. If a replica has applied the version that wrote a token but lacks its row, the token was
 * revoked. If it has a different row instead, that row is newer. A revocation record is kept if any replica has it,
 * because one of the replicas may be the revoked host itself.
 */
export function validTokens(replicas: readonly ReplicaRecords[]): RowWrite["values"][] {
  const hasAppliedWriteOf = ({ holdings }: ReplicaRecords, { origin, version }: TokenRow): boolean =>
    Ranges.parse(holdings[origin] ?? "").has(version);
  const latest = new Map<string, TokenRow>();
  for (const replica of replicas) {
    for (const [id, row] of replica.tokens) {
      const before = latest.get(id);
      if (before === undefined || hasAppliedWriteOf(replica, before)) latest.set(id, row);
    }
  }
  return [...latest].flatMap(([id, row]) => {
    const isRevoked = replicas.some((replica) => !replica.tokens.has(id) && hasAppliedWriteOf(replica, row));
    // Revocation records share the tokens' table, and are recognised by their restore policy.
    return isRevoked && recordKindOf(TOKENS.table, id)?.restore !== "in-any-copy" ? [] : [row.values];
  });
}

export function countTokens(database: string): number {
  return Number(
    queryImage(database, `SELECT count(*) FROM ${TOKENS.rows} WHERE ${ACCESS_RECORDS.token.key.sql}`)[0]?.[0],
  );
}

/**
 * Merges the replicas' administrative state, and returns the active entries. The latest write of each entry wins, and
 * times after `nowMs` are lowered to it.
 */
export function presentOrders(replicas: readonly ReplicaRecords[], nowMs: number): RowWrite["values"][] {
  const rows = replicas.flatMap(({ orders = [] }) => orders.map((row) => row.map(String)));
  // Column 4 is the write's timestamp, and the first two columns are the key.
  const oldestFirst = rows.toSorted((a, b) => Number(BigInt(a[4] ?? 0) - BigInt(b[4] ?? 0)));
  const latest = new Map(oldestFirst.map((row) => [JSON.stringify(row.slice(0, 2)), row]));
  return [...latest.values()].flatMap(([worker = "", kind = "", active, detail = "", , at = "0"]) =>
    active === "0" ? [] : [{ worker, kind, active: 1n, detail, at: BigInt(Math.min(Number(at), nowMs)) }],
  );
}

export function presentEvents(replicas: readonly ReplicaRecords[]): RowWrite[] {
  const rows = new Map(replicas.flatMap(({ events = [] }) => events.map(([id, details]) => [id, details] as const)));
  return [...rows].map(([id, details]) => eventRow(String(id), String(details)));
}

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

/**
 * Returns the last checkpoint of each branch in the store, unless one of the replicas already has all its writes.
 * Throws if they cannot be read.
 */
export async function tipsBeyond(
  objects: ObjectStore,
  cluster: string,
  replicas: readonly ReplicaRecords[],
): Promise<Manifest[]> {
  const branches = (await (await ChainSearch.from(objects, cluster, "latest")).next()) ?? [];
  return branches.map(tipOf).filter((tip) => !replicas.some((replica) => includes(replica, tip)));
}

/** The hosts of `cluster` that any of these agents knows to be revoked. */
export async function revokedHostsOf(running: readonly RunningAgent[], cluster: string): Promise<RevokedHost[]> {
  const agentUrlByDigest = new Map(running.map(({ lastingDigest, api }) => [lastingDigest, api]));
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

/** Converts the results of the queries `HOLDINGS` and `TOKEN_ROWS`. */
function parseRecords(origins: Rows, rows: Rows): ReplicaRecords {
  // A replica has an origin's versions from 1 to `head`, except for those in `gaps`.
  const holdings = origins.map(([origin, head, gaps]) => {
    return [
      String(origin),
      Ranges.of(1, Number(head))
        .subtract(Ranges.parse(String(gaps)))
        .toString(),
    ] as const;
  });
  const tokens = rows.map((row) => {
    const [id = "", name = "", scope = "", hash = "", expires = "", origin = "", version] = row.map(String);
    return [
      id,
      { values: { id, name, scope, hash, expires: BigInt(expires) }, origin, version: Number(version) },
    ] as const;
  });
  return { holdings: Object.fromEntries(holdings), tokens: new Map(tokens) };
}
