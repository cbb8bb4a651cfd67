/** The order, the limit and the failures of `mapLimited`. */
import { setImmediate } from "node:timers/promises";
import { expect, test } from "vitest";
import { mapLimited } from "./map-limited.ts";

const ITEMS = Array.from({ length: 100 }, (_, i) => i);

test("results keep the order of the items, and calls stay within the limit", async () => {
  let [running, most] = [0, 0];
  const work = async (item: number): Promise<number> => {
    most = Math.max(most, ++running);
    if (item % 2 === 0) await setImmediate();
    running--;
    return item;
  };
  expect(await mapLimited(ITEMS, work, 3)).toEqual(ITEMS);
  expect(most).toBe(3);
});

test("after a failure, the waiting items are not started in the background", async () => {
  let started = 0;
  const fail = async (): Promise<void> => {
    started++;
    await setImmediate();
    throw new Error("refused");
  };
  await expect(mapLimited(ITEMS, fail, 3)).rejects.toThrow("refused");
  for (let turn = 0; turn < ITEMS.length; turn++) await setImmediate();
  expect(started).toBeLessThanOrEqual(4);
});
