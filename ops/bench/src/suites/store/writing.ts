/** Writes like an agent: after every transaction, the thread is free for a moment and maintenance has its turn. */
import { setImmediate } from "node:timers/promises";
import type { WalCheckpoints } from "../../subjects/databases.ts";

/** A database with its log, and the maintenance of a store. */
interface Side {
  readonly wal: WalCheckpoints;
  readonly agent?: { maintain(): void };
}

/**
 * Returns the rows per second of writing all items, which have `rows` rows in total. The log is written back before and after.
 */
export async function writingRate<Item>(
  { wal, agent }: Side,
  rows: number,
  items: readonly Item[],
  write: (item: Item) => unknown,
): Promise<number> {
  wal.writeBack();
  const startMs = performance.now();
  for (const item of items) {
    write(item);
    agent?.maintain();
    await setImmediate();
  }
  const seconds = (performance.now() - startMs) / 1000;
  wal.writeBack();
  return rows / seconds;
}
