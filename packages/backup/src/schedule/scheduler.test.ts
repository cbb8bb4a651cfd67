/** The two queues of checkpoint work. */
import { expect, test, vi } from "vitest";
import { CheckpointScheduler, type SchedulerOptions } from "./scheduler.ts";

/** Never ticks on its own during a test. */
const YEARLY = "0 0 0 1 1 *";

function schedulerOf(options: Partial<SchedulerOptions>): CheckpointScheduler {
  return new CheckpointScheduler(YEARLY, {
    isReady: () => true,
    onTick: () => undefined,
    takeDelta: async () => undefined,
    longWork: [],
    onFailed: (thrown) => expect.unreachable(String(thrown)),
    ...options,
  });
}

test("deltas go on while long work runs, and no work runs twice at once", async () => {
  let [deltas, bases] = [0, 0];
  let finish = (): void => undefined;
  const scheduler = schedulerOf({
    takeDelta: async () => {
      deltas++;
    },
    longWork: [
      async () => {
        bases++;
        await new Promise<void>((resolve) => (finish = resolve));
      },
    ],
  });
  const first = scheduler.tick();
  await vi.waitFor(() => expect([deltas, bases]).toEqual([1, 1]), 20_000);
  await scheduler.tick();
  await scheduler.tick();
  expect([deltas, bases]).toEqual([3, 1]);
  finish();
  await first;
  const next = scheduler.tick();
  await vi.waitFor(() => expect(bases).toBe(2), 20_000);
  finish();
  await next;
  await scheduler.close();
});

test("work that fails is reported, and the work after it still runs", async () => {
  const failures: string[] = [];
  let isPruned = false;
  const scheduler = schedulerOf({
    longWork: [async () => Promise.reject(new Error("no room")), async () => void (isPruned = true)],
    onFailed: (thrown) => failures.push(String(thrown)),
  });
  await scheduler.tick();
  expect([failures, isPruned]).toEqual([["Error: no room"], true]);
  await scheduler.close();
});

test("nothing starts while this copy is incomplete, or after the scheduler was closed", async () => {
  let [deltas, isReady] = [0, false];
  const scheduler = schedulerOf({
    isReady: () => isReady,
    takeDelta: async () => {
      deltas++;
    },
  });
  await scheduler.tick();
  expect(deltas).toBe(0);
  isReady = true;
  await scheduler.tick();
  expect(deltas).toBe(1);
  await scheduler.close();
  await scheduler.tick();
  expect(deltas).toBe(1);
});
