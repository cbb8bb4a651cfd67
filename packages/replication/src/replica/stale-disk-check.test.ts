/** When a database may issue versions, and when only under a new id. */
import { type Holdings, must, type NodeId, type Now, Ranges } from "@patina/base";
import { beforeEach, expect, test } from "vitest";
import { testAgentConfig as config } from "../config.ts";
import { idOf, ModelDatabase } from "../testing/model-store.ts";
import { StaleDiskCheck } from "./stale-disk-check.ts";
import type { ReplicaEffect } from "./replica-effect.ts";

const [B, C] = [idOf(2), idOf(3)] as [NodeId, NodeId];
const at = (monotonicMs: number): Now => ({ monotonicMs, wallMs: 1_790_000_000_000 });
const reasons = (effects: readonly ReplicaEffect[]): unknown[] =>
  effects.flatMap((it) =>
    it.kind !== "event" ? [] : it.event.kind === "renewed" ? [it.event.reason] : [it.event.kind],
  );

let database: ModelDatabase;
const write = (id: string): void => void database.commit([{ kind: "rows", rows: [{ table: "t", values: { id } }] }], 1);
const holding = (head: number): Holdings => new Map([[database.origin, { head, gaps: Ranges.empty }]]);

/** The store has issued two versions. */
beforeEach(() => {
  let ids = 0;
  database = new ModelDatabase(1, { newDbId: () => (ids++).toString(16).padStart(16, "0") });
  write("a");
  write("b");
});

test("a new database, and one without any known member, may write at once", () => {
  expect(new StaleDiskCheck(new ModelDatabase(1), config, true).mayWrite).toBe(true);
  expect(new StaleDiskCheck(database, config, false).mayWrite).toBe(true);
  expect(new StaleDiskCheck(database, config, true).mayWrite).toBe(false);
});

test("writes begin under the old id once all members have confirmed the database", () => {
  const { origin } = database;
  const check = new StaleDiskCheck(database, config, true);
  check.onHoldings(B, holding(2), false, at(0));
  expect([check.allowWritesIfWaitOver([B, C], at(1)), check.mayWrite]).toEqual([[], false]);
  check.onHoldings(C, holding(1), true, at(2)); // C has versions that are missing here.
  check.allowWritesIfWaitOver([B, C], at(3));
  expect(check.mayWrite).toBe(false);
  check.onAnswered(C, at(4));
  expect([check.allowWritesIfWaitOver([B, C], at(5)), check.mayWrite, database.origin]).toEqual([[], true, origin]);
});

test("writes begin under a new id if some or all members do not confirm the database in time", () => {
  for (const isConfirmed of [true, false]) {
    const check = new StaleDiskCheck(database, config, true);
    check.allowWritesIfWaitOver([B, C], at(0));
    if (isConfirmed) check.onHoldings(B, holding(2), false, at(0));
    const waitMs = isConfirmed ? config.confirmAllMs : config.aloneAfterMs;
    check.allowWritesIfWaitOver([B, C], at(waitMs - 1));
    expect(check.mayWrite).toBe(false);
    const { origin } = database;
    expect(reasons(check.allowWritesIfWaitOver([B, C], at(waitMs)))).toEqual(["unconfirmed"]);
    expect([check.mayWrite, check.isDiskUnconfirmed, database.origin === origin]).toEqual([true, !isConfirmed, false]);
    write(`c${waitMs}`);
  }
});

test("a database that lacks some of its own versions gets a new id and waits until it has caught up", () => {
  const check = new StaleDiskCheck(database, config, true);
  expect(reasons(check.onHoldings(B, holding(3), true, at(0)))).toEqual(["old-copy"]);
  check.allowWritesIfWaitOver([B], at(1));
  expect(check.mayWrite).toBe(false);
  check.onSynced(B, at(2));
  check.allowWritesIfWaitOver([B], at(3));
  expect(check.mayWrite).toBe(true);
});

test("a database that has reused version numbers gets a new id, and names the fork", () => {
  const { origin } = database;
  const check = new StaleDiskCheck(database, config, false);
  write("c");
  const chain = must(database.chains.own(2), "a chain");
  const other = idOf(9) + "0".repeat(16);
  check.onHoldings(B, new Map([...holding(2), [other, { head: 5, gaps: Ranges.empty }]]), false, at(0));
  expect(check.checkOwnHashesAtPeer([{ origin, version: 2, chain }], at(1))).toEqual([]);
  const [effect] = check.checkOwnHashesAtPeer([{ origin, version: 2, chain: chain + 1n }], at(2));
  expect(effect).toMatchObject({ event: { kind: "renewed", reason: "forked" } });
  expect([check.takeFork(), check.takeFork()]).toEqual([true, false]);
  expect(database.lineage.forks).toEqual(new Map([[origin, 0]]));
});

test("a fork that this process has caused leaves the earlier versions out", () => {
  const { origin } = database;
  const check = new StaleDiskCheck(database, config, false);
  write("c");
  expect(reasons(check.checkOwnVersionAtPeer(9, at(0)))).toEqual(["forked"]);
  expect(database.lineage.forks).toEqual(new Map([[origin, 2]]));
});
