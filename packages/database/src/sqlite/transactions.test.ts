/** What another connection sees of a transaction: the work and its mirrors are committed together or not at all. */
import { Database } from "@patina/sqlite";
import { afterAll, expect, test } from "vitest";
import { Scratch } from "../testing/scratch-database.ts";
import { type Mirror, Transactions } from "./transactions.ts";

const scratch = new Scratch("transactions");
afterAll(() => scratch.remove());

test("commits the work and its mirrors together; if either fails, neither is written and memory is reloaded", () => {
  const path = scratch.newPath();
  const [db, other] = [new Database(path), new Database(path)];
  db.pragma("journal_mode = WAL");
  db.exec("CREATE TABLE work (n INTEGER); CREATE TABLE mirrored (n INTEGER)");
  const seen = (): number[][] =>
    ["work", "mirrored"].map((table) => other.prepare(`SELECT n FROM ${table}`).pluck().all() as number[]);
  let [isBroken, reloads, seenMeanwhile] = [false, 0, [[-1]]];
  const mirror: Mirror = {
    flush: (at) => {
      seenMeanwhile = seen();
      at.exec("INSERT INTO mirrored VALUES (1)");
      if (isBroken) throw new Error("broken");
    },
    reload: () => {
      reloads++;
    },
  };
  const transactions = new Transactions(db, [mirror], { isDurable: true });
  const work = (): void => transactions.run("FULL", (at) => void at.exec("INSERT INTO work VALUES (1)"));
  work();
  expect([seenMeanwhile, seen(), reloads]).toEqual([[[], []], [[1], [1]], 0]);
  isBroken = true;
  expect(work).toThrow("broken");
  expect(() =>
    transactions.run("FULL", () => {
      throw new Error("no");
    }),
  ).toThrow("no");
  expect([seen(), reloads]).toEqual([[[1], [1]], 2]);
  for (const each of [db, other]) each.close();
});

test("undoes only the failed part: the work runs again with a savepoint for each part", () => {
  const db = new Database(scratch.newPath());
  db.exec("CREATE TABLE work (n INTEGER)");
  const transactions = new Transactions(db, [], { isDurable: true });
  let times = 0;
  const write = (n: number): string => {
    try {
      return transactions.inSavepoint((at) => {
        at.prepare("INSERT INTO work VALUES (?)").run(n);
        if (n === 2) throw new Error("no");
        return "ok";
      });
    } catch (thrown) {
      if (transactions.isAbortedBy(thrown)) throw thrown;
      return "refused";
    }
  };
  const work = (numbers: readonly number[]) => (): string[] => (times++, numbers.map(write));
  expect([transactions.runOptimistically("FULL", work([0])), times]).toEqual([["ok"], 1]);
  expect([transactions.runOptimistically("FULL", work([1, 2, 3])), times]).toEqual([["ok", "refused", "ok"], 3]);
  expect(db.prepare("SELECT n FROM work").pluck().all()).toEqual([0, 1, 3]);
  db.close();
});
