/** Whose lookups run while others time out. */
import { expect, test } from "vitest";
import { LookupScheduler } from "./lookup-turns.ts";

test("apps whose lookups time out have one place together, and take turns at it", async () => {
  const turns = new LookupScheduler();
  const running = new Map<string, () => void>();
  const add = (app: string, name: string): void => {
    const job = {
      wasSlow: false,
      run: async () => {
        await new Promise<void>((resolve) => running.set(name, resolve));
        job.wasSlow = true;
        running.delete(name);
      },
    };
    turns.add(job, app, true);
  };
  const timeOut = async (name: string, ...left: string[]): Promise<void> => {
    running.get(name)?.();
    await expect.poll(() => [...running.keys()]).toEqual(left);
  };
  for (const app of ["a", "b"]) for (const n of [1, 2, 3]) add(app, `${app}${n}`);
  await timeOut("a1", "b1", "a2");
  await timeOut("b1", "a2");
  add("c", "c1");
  expect([...running.keys()]).toEqual(["a2", "c1"]);
  await timeOut("a2", "c1", "b2");
});
