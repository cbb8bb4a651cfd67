/** When a starting member has caught up in a cluster that writes all the time. */
import { NO_HOLDING, withVersions, type Holdings, Ranges } from "@patina/base";
import { expect, test } from "vitest";
import { CatchUp } from "./catch-up.ts";
import { idOf, ModelDatabase, originOf } from "../testing/model-store.ts";

const [OLD, NEW] = [idOf(2), idOf(3)];
const upTo = (head: number): Holdings => new Map([[originOf(9), withVersions(NO_HOLDING, Ranges.of(1, head))]]);

/** A store that holds the versions of one other origin up to `head`. */
function storeAt(head: number): ModelDatabase {
  const database = new ModelDatabase(1);
  hold(database, head);
  return database;
}

function hold(database: ModelDatabase, head: number): void {
  database.apply([], [{ origin: originOf(9), versions: Ranges.of(1, head) }], new Map());
}

test("a member has caught up once it holds what a peer held when first heard of", () => {
  const database = storeAt(5);
  const catchUp = new CatchUp(database);
  expect(catchUp.checkGoalsOnReport(OLD, () => upTo(10))).toBe(false);
  hold(database, 9);
  expect(catchUp.checkGoalsOnReport(OLD, () => upTo(20))).toBe(false);
  hold(database, 10);
  expect(catchUp.checkGoalsOnReport(OLD, () => upTo(30))).toBe(true);
  expect(catchUp.checkGoalsOnReport(OLD, () => upTo(40))).toBe(false);
});

test("a peer that has just started, or is further behind, is not enough", () => {
  const database = storeAt(2);
  const catchUp = new CatchUp(database);
  expect(catchUp.checkGoalsOnReport(NEW, () => upTo(1))).toBe(false);
  expect(catchUp.checkGoalsOnReport(NEW, () => upTo(1))).toBe(false);
  expect(catchUp.checkGoalsOnReport(NEW, () => upTo(3))).toBe(false);
  expect(catchUp.checkGoalsOnReport(OLD, () => upTo(10))).toBe(false);
  hold(database, 5);
  expect(catchUp.checkGoalsOnReport(NEW, () => upTo(6))).toBe(false);
  hold(database, 10);
  expect(catchUp.checkGoalsOnReport(NEW, () => upTo(11))).toBe(true);
});
