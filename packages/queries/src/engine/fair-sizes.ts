/**
 * Divides the memory limits of live queries (SQL subscriptions) fairly among callers. A query may use whatever is free.
 * When nothing is free, it may still grow while its caller has less than an equal part of the total, and the caller
 * that uses the most then loses its largest query. The same functions serve for rows and for bytes.
 */

export interface Sized<Query> {
  readonly query: Query;
  /** Identifies the caller against whom the query is counted. */
  readonly share: string;
  readonly size: number;
}

/** Returns the size that a query may reach before its caller exceeds an equal part of `totalMax`. */
export function fairSize(otherQueries: readonly Sized<unknown>[], caller: string, totalMax: number): number {
  const sums = sizesByCaller(otherQueries);
  // This query's caller counts too, even if it has no other queries.
  const callerCount = sums.size + Number(!sums.has(caller));
  return Math.floor(totalMax / callerCount) - (sums.get(caller) ?? 0);
}

/** Returns the largest query of the caller that uses the most. */
export function queryToEvict<Query>(queries: readonly Sized<Query>[]): Query | undefined {
  const [heaviest] = [...sizesByCaller(queries)].sort(([, a], [, b]) => b - a);
  if (heaviest === undefined) return undefined;
  const [caller] = heaviest;
  const [largest] = queries.filter(({ share }) => share === caller).sort((a, b) => b.size - a.size);
  return largest?.query;
}

function sizesByCaller(queries: readonly Sized<unknown>[]): Map<string, number> {
  const sums = new Map<string, number>();
  for (const { share, size } of queries) if (size > 0) sums.set(share, (sums.get(share) ?? 0) + size);
  return sums;
}
