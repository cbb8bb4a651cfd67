/** Which apps count as having just lost their last endpoint, read from a real journal. */
import { changedText } from "@patina/health";
import { expect, test } from "vitest";
import { EmptiedAppFinder } from "./emptied-apps.ts";
import { HistoryJournal } from "./journal.ts";

const MINUTE = 60_000;
const OPTIONS = { startedState: "started", isInDemand: () => false };

/** Each write is `MINUTE APP/ID [STATE [ADDRESS]]`. Without a state, it deletes the machine. */
function write(journal: HistoryJournal, writes: string): void {
  journal.record(
    writes.split("; ").map((text) => {
      const [minute, id = "", state, address = "10.0.0.1:80"] = text.split(" ");
      const row = state === undefined ? undefined : { app: id.split("/")[0] ?? "", state, worker: "w", address };
      return { table: "machines", key: Buffer.from(id), id, atMs: Number(minute) * MINUTE, row };
    }),
  );
}

async function emptiedAt(finder: EmptiedAppFinder, minute: number): Promise<string[]> {
  const { apps } = await finder.find(minute * MINUTE);
  return apps.map((it) => `${it.app}: ${changedText(it)}, ${it.agoMs / MINUTE}`);
}

test.each([
  ["a deletion", "58 web/a; 58 web/b", ["web: 2 machines deleted, 2"]],
  [
    "a stop that is cleaned up",
    "57 web/a stopped; 58 web/b; 59 web/a",
    ["web: 1 machine deleted and 1 machine stopped, 2"],
  ],
  ["an earlier scale-down", "50 web/a; 58 web/b stopped", ["web: 1 machine stopped, 2"]],
  ["a lost address", "58 web/a started ; 58 web/b started ", ["web: 2 addresses changed, 2"]],
  ["a remaining machine", "58 web/a", []],
  ["a rolling deploy", "57 web/c started; 58 web/a; 58 web/b", []],
  ["a repair", "57 web/a; 57 web/b; 58 web/a started", []],
  ["an old deletion", "44 web/a; 44 web/b", []],
  ["a job without an address", "57 job/a started ; 58 job/a", []],
])("%s", async (_, writes, wanted) => {
  const journal = new HistoryJournal(":memory:", 0);
  const following = new EmptiedAppFinder(journal, OPTIONS);
  for (const one of `1 web/a started; 1 web/b started; ${writes}`.split("; ")) {
    write(journal, one);
    await emptiedAt(following, 60);
  }
  expect(await emptiedAt(following, 60)).toEqual(wanted);
  expect(await emptiedAt(new EmptiedAppFinder(journal, OPTIONS), 60)).toEqual(wanted);
  expect(await emptiedAt(following, 75)).toEqual([]);
});

test("a deletion is found after the journal has pruned all changes and numbers them anew", async () => {
  const journal = new HistoryJournal(":memory:", 0);
  const finder = new EmptiedAppFinder(journal, OPTIONS);
  write(journal, "1 web/a started; 1 db/a started");
  await emptiedAt(finder, 2);
  journal.prune(50 * MINUTE, MINUTE, 100);
  write(journal, "58 web/a; 59 db/b started; 59 db/c started");
  expect(await emptiedAt(finder, 60)).toEqual(["web: 1 machine deleted, 2"]);
});

test.each([{ apps: 10 }, { changesPerQuestion: 10 }])("beyond %o it keeps the newest, and says so", async (limit) => {
  const journal = new HistoryJournal(":memory:", 0);
  const finder = new EmptiedAppFinder(journal, OPTIONS, {
    apps: 100,
    changesPerQuestion: 100,
    changesPerStep: 3,
    ...limit,
  });
  for (let n = 0; n < 30; n++) write(journal, `57 app-${n}/a started; 58 app-${n}/a`);
  const { apps, isWhole } = await finder.find(60 * MINUTE);
  expect([apps.length <= 10, apps.at(-1)?.app, isWhole]).toEqual([true, "app-29", false]);
  expect(await finder.find(75 * MINUTE)).toMatchObject({ apps: [], isWhole: true });
});

test("a question during a background read also gets the changes made since that read began", async () => {
  const journal = new HistoryJournal(":memory:", 0);
  const finder = new EmptiedAppFinder(journal, OPTIONS);
  for (let n = 0; n < 600; n++) write(journal, `1 app-${n}/a started; 58 app-${n}/a stopped`);
  const reading = finder.readAhead(60 * MINUTE);
  write(journal, "59 late/a started; 59 late/a");
  expect(await emptiedAt(finder, 60)).toHaveLength(601);
  await reading;
});
