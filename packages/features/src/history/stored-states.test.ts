/** The journal records why a machine is not healthy, in a form that earlier releases can still use. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { changeBetween, changeTextWithWeights, describedStateOf } from "@patina/endpoints";
import { Database } from "@patina/sqlite";
import { expect, onTestFinished, test } from "vitest";
import { HistoryJournal } from "./journal.ts";

function open() {
  const dir = mkdtempSync(join(tmpdir(), "history-"));
  const path = join(dir, "history.db");
  const journal = new HistoryJournal(path, 0);
  const asEarlierRelease = new Database(path);
  onTestFinished(() => {
    for (const it of [journal, asEarlierRelease]) it.close();
    rmSync(dir, { recursive: true });
  });
  const see = (atMs: number, state: string, meta: object): void => {
    const row = {
      app: "a",
      state,
      worker: "w",
      address: "h:1",
      ...describedStateOf(state, { meta: JSON.stringify(meta) }),
    };
    journal.record([{ table: "machines", key: Buffer.of(1), id: "m", atMs, row }]);
    journal.save(atMs, undefined);
  };
  const changes = () => journal.changes("a", 0, { at: Infinity, seq: Infinity }, 10).reverse();
  return { journal, asEarlierRelease, see, changes };
}

test("a start, a failing check, a crash and a stop differ, although the row stays `stopped`", () => {
  const { journal, asEarlierRelease, see, changes } = open();
  const statuses = ["starting: not yet", "failing: check c fails", "failing: it crashed", "stopped: it exited"];
  for (const [atMs, status] of statuses.entries())
    see(atMs, "stopped", { patina_status: status, patina_container: "web" });
  expect(changes().map(changeTextWithWeights)).toEqual(statuses);
  expect(changes().map(({ from, to }) => changeBetween(from, to))).toEqual(statuses.map(() => "stopped"));
  expect(journal.currentMachines("a", 1)[0]?.to).toMatchObject({ status: "stopped", container: { name: "web" } });

  // Earlier releases compare this exact text, and 0.6.0 takes the fourth element of a change for the weight.
  expect(asEarlierRelease.prepare("SELECT value FROM present").pluck().all()).toEqual(['["stopped","w","h:1"]']);
  see(5, "started", {});
  const weights = "SELECT DISTINCT before ->> 3, after ->> 3 FROM changes WHERE before NOT NULL";
  expect(asEarlierRelease.prepare(weights).raw().all()).toEqual([[1, 1]]);
});

test("an upgrade of the agent or the registrar invents no change", () => {
  const { asEarlierRelease, see, changes } = open();
  see(1, "started", {});
  see(2, "started", { patina_container: "web" });
  see(3, "stopped", { patina_status: "failing: it crashed" });
  expect(changes().map(({ from }) => from?.container?.name)).toEqual([undefined, "web"]);

  // An earlier release records later changes, and leaves the description behind.
  asEarlierRelease.exec("UPDATE present SET at = 9");
  see(9, "stopped", { patina_status: "stopped: it exited" });
  expect(changes()).toHaveLength(2);
  see(10, "started", {});
  expect(changes().at(-1)?.from?.cause).toBe("it exited");
});
