/** Which deletions may be forgotten, and what peers are told of them. */
import { type NodeId, type OriginId, Ranges } from "@patina/base";
import type { OriginRanges } from "@patina/gossip";
import { expect, test } from "vitest";
import { RequestResponder } from "./request-responder.ts";
import { TombstoneGc } from "./tombstone-gc.ts";
import { testAgentConfig } from "../config.ts";
import { idOf, ModelDatabase } from "../testing/model-store.ts";

const NOW = { monotonicMs: 0, wallMs: 1_790_000_000_000 };
const [B, C] = [2, 3].map(idOf) as [NodeId, NodeId];

test("reports count per database: those of a node's previous database do not count for its new one", () => {
  const database = new ModelDatabase(1);
  const own = database.origin;
  const [before, anew] = [`${B}${"1".repeat(16)}`, `${B}${"2".repeat(16)}`];
  let copies: OriginId[] = [own, before];
  database.members = { ...database.members, copies: () => copies };
  const gc = new TombstoneGc(database, testAgentConfig);
  const isStableAfter = (members: readonly NodeId[]): boolean => {
    const count = database.stable.length;
    for (const member of members) gc.noteHeld(member, database.holdings());
    gc.noteDurable({ monotonicMs: 0, wallMs: 0 });
    gc.run({ monotonicMs: 0, wallMs: 0 });
    return database.stable.length > count;
  };
  expect([isStableAfter([B]), isStableAfter([B])]).toEqual([false, true]);
  gc.noteHeld(B, database.holdings());
  copies = [own, anew];
  expect([isStableAfter([]), isStableAfter([C]), isStableAfter([B])]).toEqual([false, false, true]);
  expect(gc.rounds).toBe(2);
});

test("forgetting waits while the copy is joining, or a peer is reading its rows", () => {
  const database = new ModelDatabase(1);
  database.members = { ...database.members, copies: () => [database.origin] };
  const joining = { isWaiting: true };
  const gc = new TombstoneGc(database, testAgentConfig, joining);
  const forgetsAt = (monotonicMs: number): boolean => {
    database.stable.length = 0;
    gc.noteDurable({ monotonicMs: 0, wallMs: 0 });
    for (let round = 0; round < 2; round++) gc.run({ ...NOW, monotonicMs });
    return database.stable.length > 0;
  };
  expect(forgetsAt(0)).toBe(false);
  joining.isWaiting = false;
  gc.pauseUntilLastPiece(B, false, NOW);
  expect([forgetsAt(1), forgetsAt(60_000)]).toEqual([false, true]);
});

test("a peer that requests forgotten versions is told so", () => {
  const database = new ModelDatabase(1);
  const theirs = `${B}${"1".repeat(16)}`;
  database.members = { ...database.members, copies: () => [database.origin, theirs] };
  database.forget(theirs, Ranges.of(1, 9));
  const heads = new Map([[theirs, 4]]);
  const answerer = new RequestResponder(database, testAgentConfig);
  const told = (to: NodeId, wants: OriginRanges[]) =>
    answerer
      .respondWithVersions(to, wants)
      .filter((it) => it.kind === "frame" && /horizon|forgotten/.test(it.frame.kind));
  const wanting = (low: number): OriginRanges[] => [{ origin: theirs, versions: Ranges.of(low, 9) }];
  expect(told(B, wanting(1))).toEqual([]);
  database.forgotten = heads;
  expect(told(B, wanting(5))).toEqual([]);
  const frame = { kind: "forgotten", heads, copy: undefined };
  const horizon = { kind: "frame", to: B, frame: { kind: "horizon", stamp: 0n, applied: new Map() } };
  expect(told(B, wanting(4))).toEqual([horizon, { kind: "frame", to: B, frame }]);
});
