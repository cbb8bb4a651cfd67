/** An agent keeps the changes to tokens and orders that a restore has not read, and no others. */
import { join } from "node:path";
import type { Member } from "@patina/backup/testing";
import type { Manifest } from "@patina/checkpoint";
import { ORDERS, queryImage, TOKENS } from "@patina/database";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { RestorableRegion } from "../testing/restorable-region.ts";

let region: RestorableRegion;
let member: Member;
let base: Manifest;

function setDrain(at: Member, worker: string, isActive: boolean): void {
  const { orders } = at.database;
  const atMs = (region.nowMs += 1000);
  at.commit(
    isActive ? orders.buildWrite(worker, "drain", atMs, undefined) : orders.buildCancellation(worker, "drain", atMs),
  );
}

async function recordsAfterSwitch(): Promise<string[]> {
  await region.start();
  const sql = `SELECT id FROM ${TOKENS.rows} UNION SELECT worker FROM ${ORDERS.rows} WHERE active ORDER BY 1`;
  return queryImage(join(region.dir, "member", "state.db"), sql).map(String);
}

beforeEach(async () => {
  region = new RestorableRegion();
  member = await region.start();
  base = await member.take("base");
  setDrain(member, "resumed", true);
  await member.take("d0");
  // No checkpoint has these, so the command cannot read them.
  setDrain(member, "resumed", false);
  setDrain(member, "drained", true);
  member.commit({ table: TOKENS.table, values: { id: "token" } });
});
afterEach(async () => region.close());

test.each([1, 2])("the unread changes survive %i restores that the agent has missed", async (restores) => {
  for (let n = 0; n < restores; n++) await region.restore(base.id, { reason: `restore ${n}` });
  expect(await recordsAfterSwitch()).toEqual(["drained", "token"]);
});

test("an unread drain loses to a later resume that the restore has read", async () => {
  const other = await region.startCutOff("2".repeat(32));
  onTestFinished(async () => other.close());
  setDrain(other, "drained", false);
  await other.take("d0");
  await region.restore(base.id);
  expect(await recordsAfterSwitch()).toEqual(["token"]);
});

test("a copy of another fleet into an emptied store gets none of the former records", async () => {
  const production = new RestorableRegion();
  onTestFinished(async () => production.close());
  await (await production.start()).take("base");
  for (const key of await region.keysAt("")) await region.bucket.delete(key);
  await region.restore("latest", { source: await production.open() });
  expect(await recordsAfterSwitch()).toEqual([]);
});
