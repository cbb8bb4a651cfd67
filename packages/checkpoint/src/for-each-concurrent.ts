/**
 * Runs asynchronous work for many items with limited concurrency. Uploads and downloads of checkpoints use it to hide
 * the object store's latency without using too much memory or too many connections.
 */
import { assert } from "@patina/base";

/**
 * Calls `work` for each item, at most `concurrency` at a time, and takes an item from the source only when it can
 * start. After a failure no further item is started, running work is awaited, and the first failure is thrown.
 */
export async function forEachConcurrent<T>(
  items: AsyncIterable<T> | Iterable<T>,
  concurrency: number,
  work: (item: T) => Promise<void>,
): Promise<void> {
  assert(Number.isInteger(concurrency) && concurrency > 0, "concurrency is a positive integer");
  const source = toAsync(items);
  const failures: unknown[] = [];
  const worker = async (): Promise<void> => {
    while (failures.length === 0) {
      const next = await source.next();
      if (next.done === true) return;
      await work(next.value);
    }
  };
  const recordFailure = (error: unknown): void => void failures.push(error);
  await Promise.all(Array.from({ length: concurrency }, () => worker().catch(recordFailure)));
  // Close the source, so that it releases its resources even if a failure has left items unread.
  await source.return(undefined);
  if (failures.length > 0) throw failures[0];
}

/** An async generator queues concurrent calls of `next`, so several workers can safely share it. */
async function* toAsync<T>(items: AsyncIterable<T> | Iterable<T>): AsyncGenerator<T, void, void> {
  yield* items;
}
