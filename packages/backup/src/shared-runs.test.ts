/** Callers that arrive during a run share the next one. */
import { expect, test } from "vitest";
import { SharedRuns } from "./shared-runs.ts";

test("callers during a run all get the next run, even if the first one fails", async () => {
  const begun: ((end: string | Error) => void)[] = [];
  const runs = new SharedRuns(
    async () =>
      new Promise<string>((resolve, reject) => {
        begun.push((end) => (typeof end === "string" ? resolve(end) : reject(end)));
      }),
  );
  const first = runs.run();
  const others = [runs.run(), runs.run()];
  expect(begun).toHaveLength(1);
  begun[0]?.(new Error("no room"));
  await expect(first).rejects.toThrow("no room");
  await expect.poll(() => begun.length).toBe(2);
  const later = runs.run();
  begun[1]?.("second");
  expect(await Promise.all(others)).toEqual(["second", "second"]);
  await expect.poll(() => begun.length).toBe(3);
  begun[2]?.("third");
  expect([await later, runs.isRunning]).toEqual(["third", false]);
});
