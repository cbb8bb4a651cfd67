/**
 * Shares the rows and bytes of all live queries among callers. A query may take whatever is free. Beyond that it may grow while its
 * caller has less than an equal part, and the caller with the most gives way.
 */

export interface Sized<Query> {
  readonly query: Query;
  readonly share: string;
  readonly size: number;
}

/** The size that a query may reach within its caller's part. `others` are all other queries. */
export function fairSize(others: readonly Sized<unknown>[], share: string, totalMax: number): number {
  const sums = sumsOf(others);
  const callers = sums.size + Number(!sums.has(share));
  return Math.floor(totalMax / callers) - (sums.get(share) ?? 0);
}

/** The largest query of the caller with the most. */
export function greediest<Query>(all: readonly Sized<Query>[]): Query | undefined {
  const [[most] = []] = [...sumsOf(all)].sort(([, a], [, b]) => b - a);
  return all.filter(({ share }) => share === most).sort((a, b) => b.size - a.size)[0]?.query;
}

function sumsOf(all: readonly Sized<unknown>[]): Map<string, number> {
  const sums = new Map<string, number>();
  for (const { share, size } of all) if (size > 0) sums.set(share, (sums.get(share) ?? 0) + size);
  return sums;
}
