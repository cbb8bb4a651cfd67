/** The journal outlives a rollback, and shows both the mistake and its reversal. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hlcFromMs, type RowWrite } from "@patina/base";
import { adoptImage, ReplicatedDatabase, takeImage } from "@patina/database";
import { newDbId } from "@patina/system";
import { expect, onTestFinished, test } from "vitest";
import { changesIn, machinesAt } from "./answers.ts";
import { HistoryJournal } from "./journal.ts";
import { RowCopier } from "./row-copier.ts";

const SCHEMA = `-- @app app
CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', address TEXT);`;
const [CREATED, MISTAKE, RESTORE, NOW] = [1_000_000, 2_000_000, 3_000_000, 3_005_000];
const YEAR = 365 * 86_400_000;

const machine = (id: string, address = "old"): RowWrite => ({ table: "machines", values: { id, app: "web", address } });

/** Runs an agent that commits `rows`, and records them with a scan. */
function run(dir: string, file: string, nowMs: number, rows: RowWrite[], writtenMs = nowMs): void {
  const identity = { cluster: { name: "iad", generation: 1 }, node: "1".repeat(32), newDbId };
  const database = new ReplicatedDatabase({ ...identity, path: join(dir, file), schemaSql: SCHEMA });
  database.commit([{ kind: "rows", rows }], writtenMs);
  const journal = new HistoryJournal(join(dir, "history.db"), nowMs);
  const copier = new RowCopier({ database, log: { info: () => undefined } }, "address", () => nowMs);
  copier.onJournalOpened(journal);
  while (copier.hasRowsLeft) copier.copyBatch(journal, 1);
  journal.save(nowMs, copier.replicaFingerprint());
  journal.close();
  database.close();
}

test.each([
  { writtenMs: MISTAKE, shownMs: MISTAKE },
  { writtenMs: YEAR, shownMs: RESTORE - 1 },
])("a mistake dated $writtenMs is reversed at the time of the restore", async ({ writtenMs, shownMs }) => {
  const dir = mkdtempSync(join(tmpdir(), "history-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  run(
    dir,
    "old.db",
    CREATED,
    ["changed", "deleted", "same"].map((id) => machine(id)),
  );
  const { digest } = await takeImage(join(dir, "old.db"), join(dir, "new.db"));
  const mistake = [machine("added"), machine("changed", "bad"), { ...machine("deleted"), deleted: true }];
  run(dir, "old.db", MISTAKE, mistake, writtenMs);
  adoptImage(join(dir, "new.db"), { cluster: "iad", digest, generation: 2, floor: hlcFromMs(RESTORE) });
  run(dir, "new.db", NOW, []);

  const journal = new HistoryJournal(join(dir, "history.db"), NOW);
  onTestFinished(() => journal.close());
  const { changes } = changesIn(journal, "iad", "web", { sinceMs: CREATED + 1, untilMs: 2 * YEAR, limit: 100 });
  expect(changes.map(({ at, id, to }) => `${Date.parse(at)} ${id} ${to?.address ?? "gone"}`).sort()).toEqual([
    ...["added old", "changed bad", "deleted gone"].map((it) => `${shownMs} ${it}`),
    ...["added gone", "changed old", "deleted old"].map((it) => `${RESTORE} ${it}`),
  ]);
  const idsAt = async (atMs: number): Promise<string[]> =>
    (await machinesAt(journal, "iad", "web", atMs)).machines.map(({ id }) => id);
  expect(await idsAt(RESTORE - 1)).toEqual(["added", "changed", "same"]);
  expect(await idsAt(NOW)).toEqual(["changed", "deleted", "same"]);
});
