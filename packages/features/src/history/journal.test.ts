/** The journal gives back every past moment, and admits what it has forgotten. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { changeTextWithWeights } from "@patina/endpoints";
import { Database } from "@patina/sqlite";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { machinesAt } from "./answers.ts";
import { HistoryJournal } from "./journal.ts";

const row = fc.record({
  app: fc.constantFrom("a", "b"),
  state: fc.constantFrom("started", "stopped"),
  worker: fc.constantFrom("1", "2"),
  address: fc.constant(""),
  weight: fc.constantFrom(1, 0.2),
});
const writes = fc.array(fc.tuple(fc.constantFrom("x", "y", "z"), fc.option(row, { nil: undefined })), {
  maxLength: 30,
});

test("each moment is right, or reported as missing", async () => {
  await fc.assert(
    fc.property(writes, fc.integer({ min: 1, max: 60 }), async (steps, changesMax) => {
      const journal = new HistoryJournal(":memory:", 0);
      steps.forEach(([id, written], atMs) =>
        journal.record([{ table: "machines", key: Buffer.from(id), id, atMs, row: written }]),
      );
      journal.prune(100, 1000, changesMax);
      for (const atMs of steps.keys()) {
        const then = [...new Map(steps.slice(0, atMs + 1))].flatMap(([id, it]) =>
          it?.app === "a" ? [`${id} ${it.state} ${it.worker}`] : [],
        );
        const { machines, complete } = await machinesAt(journal, "iad", "a", atMs);
        if (complete) expect(machines.map((it) => `${it.id} ${it.state} ${it.worker}`)).toEqual(then.sort());
        else expect((steps.length - atMs) * 2).toBeGreaterThan(changesMax); // A write is at most two changes.
      }
      journal.close();
    }),
  );
});

test("a batch of any size records the same as its rows one by one", async () => {
  const write = fc.tuple(fc.constantFrom("machines", "jobs"), fc.nat(150), fc.option(row, { nil: undefined }));
  const size = { maxLength: 130, size: "max" } as const;
  const batch = fc.oneof(fc.array(write, size), fc.uniqueArray(write, { ...size, selector: ([, id]) => id }));
  await fc.assert(
    fc.property(fc.array(batch, { maxLength: 4 }), (batches) => {
      const [together, singly] = [new HistoryJournal(":memory:", 5), new HistoryJournal(":memory:", 5)];
      for (const rows of batches) {
        const seen = rows.map(([table, id, it], atMs) => ({ table, key: Buffer.of(id), id: `${id}`, atMs, row: it }));
        together.record(seen);
        for (const one of seen) singly.record([one]);
      }
      const [got, wanted] = [together, singly].map((journal) => {
        const content = [journal.changes("a", 0, { at: 1000, seq: 0 }, 2000), journal.currentMachines("a", 1000)];
        journal.close();
        return content;
      });
      expect(got).toEqual(wanted);
    }),
    { numRuns: 30 },
  );
});

test("a saved level outlasts the agent, but not the host, since an earlier release may have left the file unsynced", () => {
  const dir = mkdtempSync(join(tmpdir(), "history-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const levelIn = (boot: string): string | undefined => {
    const journal = new HistoryJournal(join(dir, "history.db"), 0, boot);
    journal.save(0, "rows");
    journal.close();
    return journal.fingerprint;
  };
  expect(["first", "first", "second", "second"].map(levelIn)).toEqual([undefined, "rows", undefined, "rows"]);
});

test("weight changes are recorded across restarts, and none is invented after an earlier release has run", () => {
  const dir = mkdtempSync(join(tmpdir(), "history-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, "history.db");
  let atMs = 0;
  /** Starts an agent whose scan finds the first weight, and returns the changes of that run. */
  const run = (...weights: number[]): string[] => {
    const [journal, sinceMs] = [new HistoryJournal(path, atMs), atMs];
    for (const weight of weights) {
      const machine = { app: "a", state: "started", worker: "w", address: "h:1", weight };
      journal.record([{ table: "machines", key: Buffer.of(1), id: "m", atMs: atMs++, row: machine }]);
      journal.weights.markComplete();
    }
    journal.save(atMs, undefined);
    const changes = journal.changes("a", sinceMs, { at: Infinity, seq: Infinity }, 10);
    journal.close();
    return changes.map(changeTextWithWeights).reverse();
  };
  const runEarlierRelease = (sql = ""): void => {
    const db = new Database(path);
    db.exec(`INSERT INTO runs VALUES (${atMs}, ${atMs}); ${sql}`);
    // Every earlier release inserts six columns, and compares this exact text to detect a change.
    const [present] = db.prepare("SELECT * FROM present").raw().all() as unknown[][];
    db.close();
    expect(present?.slice(5)).toEqual(['["started","w","h:1"]']);
  };
  expect(run(0.2, 0.2, 1)).toEqual(["healthy", "weight 0.2 → 1"]);
  expect(run(3)).toEqual(["weight 1 → 3"]);
  runEarlierRelease();
  expect(run(5, 6)).toEqual(["weight 5 → 6"]);
  runEarlierRelease("DROP TABLE weights; DROP TABLE weights_complete");
  expect(run(), "the agent stops before its scan").toEqual([]);
  expect(run(6, 0.001)).toEqual(["weight 6 → 0.001"]);
});
