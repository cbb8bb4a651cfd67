/** The record of events in a real database: its order, its limit, and what it leaves untouched. */
import { afterAll, beforeEach, expect, test } from "vitest";
import type { RowWrite } from "@patina/base";
import { EVENT_TEXT_CHARS_MAX } from "../records/detail-codecs.ts";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";
import {
  EVENT_ROWS,
  eventEndRow,
  eventRow,
  EVENTS_MAX,
  eventStartRow,
  readEvent,
  readEvents,
  surplusEventDeletions,
} from "./events.ts";
import { outageRow, readOutages } from "./outages.ts";

const NOW = 1_800_000_000_000;
const ALL = { sinceMs: 0, action: undefined, limit: 2 * EVENTS_MAX };
const scratch = new Scratch("events");
afterAll(() => scratch.remove());

let database: ReplicatedDatabase;
beforeEach(() => (database = openTestDatabase(scratch.newPath(), 1, "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);")));

const read: Parameters<typeof readEvents>[0] = (sql, params) => database.read(sql, params);
const write = (rows: readonly RowWrite[]): void =>
  expect(database.commit([{ kind: "rows", rows }], NOW)[0]?.ok).toBe(true);
const finished = (n: number, by: string, action: string): RowWrite[] => [
  eventStartRow({ key: `k${n}`, atMs: NOW + n, action, subject: "s", by }),
  eventEndRow(`k${n}`, { outcome: "done", atMs: NOW + n }),
];

test("events change neither the data's digest nor the members", () => {
  const before = [database.digest(), database.members.roster(), database.members.evicted()];
  write(finished(1, "ann", "drain"));
  expect([database.digest(), database.members.roster(), database.members.evicted()]).toEqual(before);
  expect(readEvents(read, ALL)).toMatchObject([{ by: "ann", end: { outcome: "done" } }]);
});

test("an outage is no event and no member, and goes through a restore with the events", () => {
  const outage = { key: "k", names: ["a"], away: [], isStopped: false, times: 1, firstMs: 1, downMs: 1, lastMs: 2 };
  const before = [database.digest(), database.members.roster(), database.members.evicted()];
  write([outageRow("worker", outage), eventRow("event/outage/worker/bad", '{"names":7}')]);
  expect([database.digest(), database.members.roster(), database.members.evicted()]).toEqual(before);
  expect([readEvents(read, ALL), readOutages(read, "worker"), readOutages(read, "region")]).toEqual([[], [outage], []]);
  expect(read(EVENT_ROWS)).toHaveLength(2);
});

test("a failure at a second agent does not replace a success, and a start alone has no end", () => {
  write([...finished(1, "ann", "revoke"), eventEndRow("k1", { outcome: "failed", atMs: NOW + 5 })]);
  write(finished(10, "ann", "undo").slice(0, 1));
  expect(readEvents(read, ALL).map(({ key, end }) => [key, end?.outcome])).toEqual([
    ["k10", undefined],
    ["k1", "done"],
  ]);
  expect(readEvents(read, { ...ALL, action: "revoke" })).toHaveLength(1);
  expect(readEvents(read, { ...ALL, sinceMs: NOW + 2 })).toHaveLength(1);
});

test("a caller who floods the record pushes out only its own oldest events", () => {
  write([...finished(0, "ann", "delete"), ...finished(1, "bot", "rollback")]);
  write(Array.from({ length: EVENTS_MAX - 2 }, (_, n) => finished(n + 2, "bot", "delete")).flat());
  for (let n = EVENTS_MAX; n < EVENTS_MAX + 3; n++)
    write([...surplusEventDeletions(read), ...finished(n, "bot", "delete")]);
  const kept = readEvents(read, ALL).map(({ key }) => key);
  expect([kept.length, kept.slice(-3)]).toEqual([EVENTS_MAX, ["k5", "k1", "k0"]]);
  expect(read(EVENT_ROWS)).toHaveLength(2 * EVENTS_MAX);
});

test("long texts are cut, and a damaged row hides no other", () => {
  const reason = "😀".repeat(1000);
  write([eventStartRow({ key: "long", atMs: NOW, action: "drain", subject: "s", by: "ann", reason })]);
  write([eventRow("event/bad", "{"), eventRow("event/null", "null"), eventRow("event/late", '{"atMs":1e300,"by":7}')]);
  expect(readEvent(read, "long")?.reason).toHaveLength(EVENT_TEXT_CHARS_MAX);
  expect(readEvents(read, ALL).map(({ key, atMs }) => [key, new Date(atMs).getUTCFullYear()])).toEqual([
    ["late", 275_760],
    ["long", 2027],
  ]);
});
