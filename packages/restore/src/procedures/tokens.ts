/** Finds the tokens that are valid now, the drains and removals, and the events: they must not go back in time with the data. */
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
import type { AskedAgent } from "./agents.js";

interface TokenRow {
  readonly values: RowWrite["values"];
  readonly origin: string;
  readonly version: number;
}

/** What one copy of the present generation knows. */
export interface TokenWitness {
  /** By origin, the held versions as in a manifest. */
  readonly holdings: Readonly<Record<string, string>>;
  /** By id, each token's row, and the version that wrote it. */
  readonly tokens: ReadonlyMap<string, TokenRow>;
  /** As `ORDER_ROWS` gives them. */
  readonly orders?: Rows;
  /** As `EVENT_ROWS` gives them. */
  readonly events?: Rows;
}

type Rows = readonly (readonly unknown[])[];

const HOLDINGS = "SELECT origin, head, gaps FROM _patina_origins";
const TOKEN_ROWS = `SELECT id, name, scope, hash, expires, origin, _patina_version FROM ${TOKENS.rows} JOIN _patina_origins ON idx = _patina_origin`;
const HAS_TOKENS = `SELECT 1 FROM sqlite_schema WHERE name = '${TOKENS.rows}'`;
const ORDER_ROWS = `SELECT worker, kind, active, detail, CAST(_patina_hlc AS TEXT), at FROM ${ORDERS.rows}`;
const HAS_ORDERS = `SELECT 1 FROM sqlite_schema WHERE name = '${ORDERS.rows}'`;

/**
 * A copy that holds the version of a row, and lacks the row, has seen its revocation. One that has the row in another version has the
 * later one. The records of revocations stay if any copy has them, because a revoked host may be among the witnesses.
 */
export function validTokens(witnesses: readonly TokenWitness[]): RowWrite["values"][] {
  const holds = ({ holdings }: TokenWitness, { origin, version }: TokenRow): boolean =>
    Ranges.parse(holdings[origin] ?? "").has(version);
  const latest = new Map<string, TokenRow>();
  for (const witness of witnesses) {
    for (const [id, row] of witness.tokens) {
      const before = latest.get(id);
      if (before === undefined || holds(witness, before)) latest.set(id, row);
    }
  }
  return [...latest].flatMap(([id, row]) => {
    const isRevoked = witnesses.some((witness) => !witness.tokens.has(id) && holds(witness, row));
    return isRevoked && recordKindOf(TOKENS.table, id)?.restore !== "in-any-copy" ? [] : [row.values];
  });
}

export function countTokens(database: string): number {
  return Number(
    queryImage(database, `SELECT count(*) FROM ${TOKENS.rows} WHERE ${ACCESS_RECORDS.token.key.sql}`)[0]?.[0],
  );
}

/** The orders in force. Of two copies of an order, the later one counts. None is dated after `nowMs`. */
export function presentOrders(witnesses: readonly TokenWitness[], nowMs: number): RowWrite["values"][] {
  const rows = witnesses.flatMap(({ orders = [] }) => orders.map((row) => row.map(String)));
  const oldestFirst = rows.toSorted((a, b) => Number(BigInt(a[4] ?? 0) - BigInt(b[4] ?? 0)));
  const latest = new Map(oldestFirst.map((row) => [JSON.stringify(row.slice(0, 2)), row]));
  return [...latest.values()].flatMap(([worker = "", kind = "", active, detail = "", , at = "0"]) =>
    active === "0" ? [] : [{ worker, kind, active: 1n, detail, at: BigInt(Math.min(Number(at), nowMs)) }],
  );
}

export function presentEvents(witnesses: readonly TokenWitness[]): RowWrite[] {
  const rows = new Map(witnesses.flatMap(({ events = [] }) => events.map(([id, details]) => [id, details] as const)));
  return [...rows].map(([id, details]) => eventRow(String(id), String(details)));
}

/** Nothing for a database of the first release, which has no tokens. */
export function witnessIn(database: string): TokenWitness[] {
  if (queryImage(database, HAS_TOKENS).length === 0) return [];
  const orders = queryImage(database, HAS_ORDERS).length === 0 ? [] : queryImage(database, ORDER_ROWS);
  const events = queryImage(database, EVENT_ROWS);
  return [{ ...witnessOf(queryImage(database, HOLDINGS), queryImage(database, TOKEN_ROWS)), orders, events }];
}

/** Nothing for an agent of the first release, or one that has stopped meanwhile. */
export async function witnessAt(api: string): Promise<TokenWitness[]> {
  const query = async (sql: string): Promise<Rows> => (await new PatinaClient(api).query(sql)).rows;
  try {
    if ((await query(HAS_TOKENS)).length === 0) return [];
    // Holdings first: otherwise a token that arrives in between would look revoked.
    const witness = witnessOf(await query(HOLDINGS), await query(TOKEN_ROWS));
    const orders = (await query(HAS_ORDERS)).length === 0 ? [] : await query(ORDER_ROWS);
    return [{ ...witness, orders, events: await query(EVENT_ROWS) }];
  } catch (thrown) {
    if (asAppError(thrown).code === "agent-unreachable") return [];
    throw thrown;
  }
}

/** The newest checkpoints of the store's branches that no witness includes. Throws if they cannot be read. */
export async function tipsBeyond(
  objects: ObjectStore,
  cluster: string,
  witnesses: readonly TokenWitness[],
): Promise<Manifest[]> {
  const branches = (await (await ChainSearch.from(objects, cluster, "latest")).next()) ?? [];
  return branches.map(tipOf).filter((tip) => !witnesses.some((witness) => includes(witness, tip)));
}

/** The hosts of `cluster` that any of these agents knows to be revoked. */
export async function revokedHostsOf(running: readonly AskedAgent[], cluster: string): Promise<RevokedHost[]> {
  const distinct = new Map(running.map(({ lastingDigest, api }) => [lastingDigest, api]));
  return (await mapLimited([...distinct.values()], async (api) => revokedHostsAt(api, cluster))).flat();
}

/** Nothing in the same cases as `witnessAt`. */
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

function witnessOf(origins: Rows, rows: Rows): TokenWitness {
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
