/**
 * Maps over a list with an async function, while limiting how many calls run at once. Commands use it to contact every
 * agent of a large fleet without opening thousands of connections at the same time.
 */
import pLimit from "p-limit";

const AT_ONCE_MAX = 64;

/** Returns the results in the order of the items. If a call fails, the items that are still waiting are dropped. */
export async function mapLimited<T, R>(
  items: readonly T[],
  work: (item: T) => Promise<R>,
  atOnce = AT_ONCE_MAX,
): Promise<R[]> {
  const limit = pLimit(atOnce);
  try {
    return await limit.map(items, async (item) => work(item));
  } finally {
    limit.clearQueue();
  }
}
