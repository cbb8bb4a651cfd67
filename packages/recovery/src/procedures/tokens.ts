/** Finds the tokens that are valid now, because access must not go back in time with the data. */
import { PatinaClient } from "@patina/api/client";
import { asAppError, Ranges, type RowWrite } from "@patina/base";
import { queryImage, TOKENS } from "@patina/store";

/** What one copy of the present generation knows. */
export interface TokenWitness {
  /** By origin, the held versions as in a manifest. */
  readonly holdings: Readonly<Record<string, string>>;
  /** By id, each token's row, and the version that wrote it. */
  readonly tokens: ReadonlyMap<
    string,
    { readonly values: RowWrite["values"]; readonly origin: string; readonly version: number }
  >;
}

type Rows = readonly (readonly unknown[])[];

const HOLDINGS = "SELECT origin, head, gaps FROM _patina_origins";
const TOKEN_ROWS = `SELECT id, name, scope, hash, expires, origin, _patina_version FROM ${TOKENS.rows} JOIN _patina_origins ON idx = _patina_origin`;
const HAS_TOKENS = `SELECT 1 FROM sqlite_schema WHERE name = '${TOKENS.rows}'`;

/** A token is written once. So a copy that holds that version, and lacks the token, has seen its revocation. */
export function validTokens(witnesses: readonly TokenWitness[]): RowWrite["values"][] {
  const all = new Map(witnesses.flatMap(({ tokens }) => [...tokens]));
  return [...all].flatMap(([id, { values, origin, version }]) => {
    const isRevoked = witnesses.some(
      ({ holdings, tokens }) => !tokens.has(id) && Ranges.parse(holdings[origin] ?? "").has(version),
    );
    return isRevoked ? [] : [values];
  });
}

/** Nothing for a database of the first release, which has no tokens. */
export function witnessIn(database: string): TokenWitness[] {
  if (queryImage(database, HAS_TOKENS).length === 0) return [];
  return [witnessOf(queryImage(database, HOLDINGS), queryImage(database, TOKEN_ROWS))];
}

/** Nothing for an agent of the first release, or one that has stopped meanwhile. */
export async function witnessAt(api: string): Promise<TokenWitness[]> {
  const query = async (sql: string): Promise<Rows> => (await new PatinaClient(api).query(sql)).rows;
  try {
    if ((await query(HAS_TOKENS)).length === 0) return [];
    // Holdings first: otherwise a token that arrives in between would look revoked.
    return [witnessOf(await query(HOLDINGS), await query(TOKEN_ROWS))];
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
