/**
 * Maps over a list with an async function, while limiting how many calls run at once. Commands use it to contact every
 * agent of a large fleet without opening thousands of connections at the same time.
 */

const AT_ONCE_MAX = 64;

/** Returns the results in the order of the items. */
export async function mapLimited<T, R>(
  items: readonly T[],
  work: (item: T) => Promise<R>,
  atOnce = AT_ONCE_MAX,
): Promise<R[]> {
  const results: R[] = [];
  // All loops share this iterator, so each item is taken exactly once.
  const queue = items.entries();
  const drain = async (): Promise<void> => {
    for (const [index, item] of queue) results[index] = await work(item);
  };
  await Promise.all(Array.from({ length: atOnce }, drain));
  return results;
}
