/** A subscriber that loads every app leaves time for the agent's other work. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { Feed } from "./feed.ts";
import { SLICE_MS } from "./turns.ts";

test("a load of slow apps yields after each time slice, and still delivers them all", async () => {
  const apps = Array.from({ length: 40 }, (_, n) => `app-${n}`);
  const due: (() => void)[] = [];
  const delivered: string[] = [];
  let nowMs = 0;
  const feed = new Feed({
    appsMax: apps.length,
    clock: {
      now: () => ({ wallMs: nowMs, monotonicMs: nowMs }),
      monotonicMs: () => nowMs,
      after: (ms, run) => {
        if (ms === 0) due.push(run);
        return () => undefined;
      },
    },
    source: {
      apps: async () => apps,
      status: () => ({ generation: 1, lag_ms: 0 }),
      replyOf: (app) => {
        nowMs++;
        return { app, part: { generation: 1, class: "serving", machines: [] } };
      },
    },
  });
  feed
    .open({
      send: () => undefined,
      take: ({ app }) => void delivered.push(app),
      isFull: () => false,
      end: () => undefined,
    })
    .handle({ all: true });
  await nextTurn();
  for (const run of due) {
    const beganMs = nowMs;
    run();
    expect(nowMs - beganMs).toBeLessThanOrEqual(SLICE_MS);
  }
  expect(delivered).toEqual(apps);
});
