/** Turns and rests, in virtual time. */
import { expect, test } from "vitest";
import { VirtualClock } from "../testing/virtual-clock.ts";
import { ThrottledApps } from "./throttled-apps.ts";

test("a costly app that always changes takes a fifth of the time, and no other app waits through its rests", async () => {
  const clock = new VirtualClock();
  const turns: string[] = [];
  const apps: ThrottledApps = new ThrottledApps(clock, 10, (app) => {
    turns.push(app);
    if (app !== "large") return;
    clock.skip(100);
    apps.add(app);
  });
  apps.add("large");
  await clock.run(200);
  apps.add("small");
  await clock.run(0);
  expect(turns).toEqual(["large", "small"]);
  await clock.run(4750);
  expect(turns.filter((app) => app === "large")).toHaveLength(10);
});
