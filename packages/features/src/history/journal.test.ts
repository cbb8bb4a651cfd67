/** The journal gives back every past moment, and admits what it has forgotten. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { machinesAt } from "./answers.js";
import { HistoryJournal } from "./journal.js";

const row = fc.record({
  app: fc.constantFrom("a", "b"),
  state: fc.constantFrom("started", "stopped"),
  worker: fc.constantFrom("1", "2"),
  address: fc.constant(""),
});
const writes = fc.array(fc.tuple(fc.constantFrom("x", "y", "z"), fc.option(row, { nil: undefined })), {
  maxLength: 30,
});

test("each moment is right, or reported as missing", async () => {
  await fc.assert(
    fc.asyncProperty(writes, fc.integer({ min: 1, max: 60 }), async (steps, changesMax) => {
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

test("a batch of any size records the same as its rows one by one", () => {
  const write = fc.tuple(fc.constantFrom("machines", "jobs"), fc.nat(150), fc.option(row, { nil: undefined }));
  const size = { maxLength: 130, size: "max" } as const;
  const batch = fc.oneof(fc.array(write, size), fc.uniqueArray(write, { ...size, selector: ([, id]) => id }));
  fc.assert(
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
