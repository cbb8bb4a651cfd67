/** Which departures are recorded and which members are evicted: by the first live member, on behalf of a majority. */
import type { RowWrite } from "@patina/base";
import type { MemberState } from "@patina/membership";
import { expect, test } from "vitest";
import { testAgentConfig as config } from "../config.ts";
import { idOf, ModelDatabase } from "../testing/model-store.ts";
import { Eviction } from "./eviction.ts";

const LONG_MS = config.evictAfterMs + 2000;

/** One member's list of nodes 1 to `count`. */
function region(count: number, self = 1) {
  const database = new ModelDatabase(self, { isEnlisting: true });
  const write = (row: RowWrite, ms = 0): void => void database.commit([{ kind: "rows", rows: [row] }], ms);
  const enlist = (n: number): void =>
    write({ table: "_patina_members", values: { node: idOf(n), db: "0".repeat(16), evicted: 0n } });
  for (let n = 1; n <= count; n++) enlist(n);
  let eviction = new Eviction(database, config);
  const missed = new Set<number>();
  const returned: string[] = [];
  const isMissed = (node: string): boolean => [...missed].map(idOf).includes(node);
  /** A round in which `up` are heard, `silent` still look alive, and all others are in this state. */
  const round = (ms: number, up: number[], state: MemberState = "dead", silent: number[] = []): void => {
    const heardOf = new Map([...up.map((n) => [idOf(n), ms] as const), ...silent.map((n) => [idOf(n), -1] as const)]);
    for (const row of eviction.collectDueWrites(
      { heardOf, isConfirmedDown: () => true, isSuspectOrDisconnected: isMissed, stateOf: () => state, returned },
      { monotonicMs: ms, wallMs: ms },
    ))
      write(row, ms);
    eviction.noteWritten();
  };
  const numbers = (nodes: string[]): number[] => nodes.map((node) => Number.parseInt(node, 16));
  return {
    database,
    write,
    enlist,
    missed,
    returned,
    round,
    restart: (downMs = new Map<string, number>()) => (eviction = new Eviction(database, config, downMs)),
    voters: () => numbers([...database.members.voters()]),
    evicted: () => numbers(database.members.evicted()),
  };
}

function evictedBy(self: number, count: number, up: number[], afterMs = LONG_MS): number[] {
  const { round, evicted } = region(count, self);
  for (const ms of [0, 1, afterMs]) round(ms, up);
  return evicted();
}

test("only the first live member evicts a node that has been down for long", () => {
  expect([evictedBy(1, 3, [2]), evictedBy(2, 3, [1]), evictedBy(2, 3, [3])]).toEqual([[3], [], [1]]);
  expect(evictedBy(1, 3, [2], config.evictAfterMs - 1)).toEqual([]);
});

test("only more than half of the members evict the others", () => {
  expect(evictedBy(3, 5, [4, 5])).toEqual([1, 2]);
  expect([evictedBy(1, 5, [2]), evictedBy(1, 4, [2]), evictedBy(1, 2, [])]).toEqual([[], [], []]);
});

test("members that look alive, but are behind the same cut, do not count for the majority", () => {
  const { round, evicted, voters } = region(5);
  for (const ms of [0, LONG_MS]) round(ms, [2], "dead", [3, 4]);
  expect([evicted(), voters().length]).toEqual([[], 5]);
  round(LONG_MS + 1, [2, 3], "dead", [4]);
  expect(evicted()).toEqual([5]);
});

test.each([2, 3])("one member of %i does not become the only voter by suspecting the others", (count) => {
  const { round, voters, missed, evicted } = region(count);
  const others = [2, 3].slice(0, count - 1);
  for (const n of others) missed.add(n);
  for (const ms of [0, 1000]) round(ms, others, "suspect");
  for (const ms of [2000, 2000 + LONG_MS]) round(ms, []);
  expect([voters(), evicted()]).toEqual([[1, ...others], []]);
});

test("members that die one after the other count in no later majority", () => {
  const { round, evicted, voters, enlist } = region(3);
  for (let n = 4; n <= 9; n++) {
    enlist(n);
    for (const ms of [10 * n, 10 * n + 1]) round(ms, [n - 1, n]);
  }
  expect([voters(), evicted()]).toEqual([[1, 8, 9], []]);
  round(LONG_MS, [8, 9]);
  expect(evicted()).toEqual([2, 3, 4, 5, 6, 7]);
});

test("members that are replaced faster than their deaths are declared leave the majority intact", () => {
  const { round, voters, enlist, missed } = region(5, 100);
  for (let n = 1; n <= 20; n++) {
    missed.add(n);
    enlist(n + 5);
    const up = [1, 2, 3, 4, 5].map((later) => n + later);
    // Node 100 has the last place, so it writes only after the five others have had their turns.
    for (const ms of [0, 10 * config.gossip.syncIntervalMaxMs]) round(n * 100_000 + ms, up, "alive", [...missed]);
  }
  expect(voters()).toEqual([21, 22, 23, 24, 25]);
});

test("a later member leaves a departure to the earlier ones for a while, but not to a missed one", () => {
  const turnMs = 2 * config.gossip.syncIntervalMaxMs;
  const second = region(3, 2);
  for (const ms of [0, turnMs - 1]) second.round(ms, [1]);
  expect(second.voters()).toEqual([1, 2, 3]);
  second.round(turnMs, [1]);
  expect(second.voters()).toEqual([1, 2]);
  const heir = region(3, 2);
  heir.missed.add(1);
  for (const ms of [0, 1]) heir.round(ms, [3], "alive", [1]);
  expect(heir.voters()).toEqual([2, 3]);
});

test("a missed member is neither evicted, nor given up by a minority", () => {
  const { round, voters, evicted, missed } = region(5);
  for (const n of [3, 4, 5]) missed.add(n);
  for (const ms of [0, LONG_MS]) round(ms, [2], "alive", [3, 4, 5]);
  expect(voters()).toHaveLength(5);
  missed.delete(3);
  for (const ms of [LONG_MS + 1, 3 * LONG_MS]) round(ms, [2, 3], "alive", [4, 5]);
  expect([voters(), evicted()]).toEqual([[1, 2, 3], []]);
});

test("a farewell that arrives after the streams have closed corrects the record", () => {
  const { round, database, missed } = region(3);
  missed.add(3);
  for (const ms of [0, 1]) round(ms, [2], "alive", [3]);
  expect(database.members.departure(idOf(3))?.how).toBe("dead");
  round(2, [2], "left");
  expect(database.members.departure(idOf(3))?.how).toBe("left");
});

test("a clean departure needs no majority, and its day counts for a later process, too", () => {
  const { round, evicted, voters, restart } = region(5);
  round(0, [], "left");
  expect(voters()).toEqual([1]);
  restart();
  round(LONG_MS, []);
  expect(evicted()).toEqual([]); // They may have returned meanwhile.
  round(LONG_MS + config.evictSettleMs, []);
  expect(evicted()).toEqual([2, 3, 4, 5]);
});

test("half of a cluster records no departure while a member of the other half has returned from its own", () => {
  const { round, voters, write, database, returned } = region(4);
  write(database.members.departing(idOf(4), "dead"));
  returned.push(idOf(4));
  for (const ms of [0, 1]) round(ms, [2]);
  expect(voters()).toEqual([1, 2, 3]);
});

test("a majority that was heard before a partition does not let a stale member record a death", () => {
  const eviction = new Eviction(region(4).database, config);
  const dueAt = (ms: number, state: MemberState, isStale: boolean): RowWrite[] => {
    // Node 4 has no stream from the start, and the partition hides nodes 3 and 4 after one second.
    const heardOf = new Map([
      [idOf(2), ms],
      [idOf(3), Math.min(ms, 1000)],
    ]);
    const seen = {
      heardOf,
      isConfirmedDown: () => state === "dead",
      isSuspectOrDisconnected: () => false,
      stateOf: () => state,
      isStale,
    };
    return eviction.collectDueWrites(seen, { monotonicMs: ms, wallMs: ms });
  };
  expect([dueAt(0, "alive", false), dueAt(7000, "dead", true)]).toEqual([[], []]);
  expect(dueAt(7001, "dead", false)).toHaveLength(1);
});

test("a departure that its node takes back is not written again until the node was seen", () => {
  const { round, voters, write, database } = region(3);
  for (const ms of [0, 1]) round(ms, [2]);
  write(database.members.departing(idOf(3), undefined));
  round(2, [2]);
  expect(voters()).toEqual([1, 2, 3]);
  round(3, [2, 3]);
  for (const ms of [4, 5]) round(ms, [2]);
  expect(voters()).toEqual([1, 2]);
});

test("an outage that earlier processes saw counts, unless the node is heard of soon after the start", () => {
  for (const [up, expected] of [
    [[2], [3]],
    [[2, 3], []],
  ]) {
    const { round, evicted, restart } = region(3);
    restart(new Map([[idOf(3), LONG_MS]]));
    round(0, up ?? []);
    expect(evicted()).toEqual([]);
    round(config.evictSettleMs, [2]);
    expect(evicted()).toEqual(expected);
  }
});
