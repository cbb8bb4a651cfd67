/** What the timeline makes of a real journal and of outages, and how it keeps to its limits. */
import { mergeTimelines } from "@patina/endpoints";
import { expect, test } from "vitest";
import { HistoryJournal } from "./journal.ts";
import { outageEntries } from "./timeline-entries.ts";
import { changedApps } from "./timeline.ts";

const MINUTE = 60_000;
const RANGE = { sinceMs: 10 * MINUTE, nowMs: 70 * MINUTE, limit: 10 };

function journalOf(writes: readonly (readonly [minute: number, app: string, id: string, state?: string])[]) {
  const journal = new HistoryJournal(":memory:", 0);
  journal.record(
    writes.map(([minute, app, id, state]) => {
      const row = state === undefined ? undefined : { app, state, worker: "w", address: "" };
      return { table: "machines", key: Buffer.from(id), id, atMs: minute * MINUTE, row };
    }),
  );
  return journal;
}

test("each deploy is one entry, and earlier changes are left out", async () => {
  const journal = journalOf([
    [1, "web", "a", "started"],
    [20, "web", "b", "started"],
    [21, "db", "d", "started"],
    [22, "web", "a"],
    [50, "web", "b", "stopped"],
  ]);
  const { entries, gaps } = await changedApps("iad", journal, RANGE);
  expect(entries?.map(({ subject, detail }) => `${subject}: ${detail}`)).toEqual([
    "web: 1 stopped",
    "web: 1 started, 1 deleted in 2 min",
    "db: 1 started",
  ]);
  expect(gaps).toEqual([]);
});

test("beyond its limits it says at least, and many apps hide no outage", async () => {
  const journal = journalOf(Array.from({ length: 100 }, (_, n) => [60, `app-${n % 25}`, `m${n}`, "started"] as const));
  const apps = await changedApps("iad", journal, RANGE, { max: 50, perStep: 7 });
  const outage = { key: "k", names: ["a"], away: ["a"], isStopped: false, times: 1 };
  const entries = outageEntries("iad", "worker", { ...outage, firstMs: 5, downMs: 5, lastMs: 5 });
  const merged = mergeTimelines([apps, { entries }], 2);
  expect(merged.entries.map(({ detail }) => detail)).toEqual([
    "at least 2 started",
    "at least 2 started",
    "no answer; not back",
  ]);
  expect(merged).toMatchObject({
    more: { app: 23 },
    gaps: [{ reason: expect.stringContaining("latest 50") as unknown }],
  });
});

test("a group that flaps, and of which some are back", () => {
  const [names, times] = [["a", "b", "c", "d", "e"], { firstMs: 0, downMs: 8 * MINUTE, lastMs: 9 * MINUTE }];
  const entries = outageEntries("iad", "worker", {
    key: "k",
    names,
    away: ["a"],
    isStopped: false,
    times: 3,
    ...times,
  });
  expect(entries.map(({ action, subject, detail }) => `${action} ${subject}: ${detail}`)).toEqual([
    "return workers b, c, d and 1 more: the last after 60 s",
    "down workers a, b, c and 2 more: no answer; 3 times in 8 min; 1 not back",
  ]);
});
