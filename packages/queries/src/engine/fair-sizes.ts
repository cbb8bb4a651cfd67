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

/**
 * Returns the size that a query may reach before its caller, `share`, exceeds an equal part of `totalMax`. `others` are
 * all other queries.
 */
export function fairSize(others: readonly Sized<unknown>[], share: string, totalMax: number): number {
  const sums = sumsOf(others);
  // This query's caller counts too, even if it has no other queries.
  const callers = sums.size + Number(!sums.has(share));
  return Math.floor(totalMax / callers) - (sums.get(share) ?? 0);
}

/** Returns the largest query of the caller that uses the most. */
export function queryToEvict<Query>(all: readonly Sized<Query>[]): Query | undefined {
  const [[most] = []] = [...sumsOf(all)].sort(([, a], [, b]) => b - a);
  return all.filter(({ share }) => share === most).sort((a, b) => b.size - a.size)[0]?.query;
}

function sumsOf(all: readonly Sized<unknown>[]): Map<string, number> {
  const sums = new Map<string, number>();
  for (const { share, size } of all) if (size > 0) sums.set(share, (sums.get(share) ?? 0) + size);
  return sums;
}
