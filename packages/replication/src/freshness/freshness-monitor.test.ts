/** What an agent says about its copy, with real membership and the times of production. */
import { must } from "@patina/base";
import { beforeEach, expect, test } from "vitest";
import { defaultAgentConfig } from "../config.ts";
import { idOf } from "../testing/model-store.ts";
import { Net } from "../testing/net.ts";
import { FRESH, type Freshness, type LateMember, verdictOf } from "./verdict.ts";

let net: Net;
const address = (n: number): string => `10.0.0.${n}:1`;
const freshnessAt = (n: number): Freshness => must(net.hosts.get(address(n)), "a host").agent.freshness;
const isChange = ({ kind }: { readonly kind: string }): boolean => kind === "changes";

beforeEach(() => {
  net = new Net();
  net.config = defaultAgentConfig;
  for (const n of [1, 2, 3]) net.add(n);
  net.run(10_000);
});

function writeFor(seconds: number, n: number): void {
  for (let tenth = 0; tenth < seconds * 10; tenth++) {
    net.put(n, net.nowMs, `k${net.nowMs}`, "v");
    net.run(100);
  }
}

test("a busy cluster whose copies are never level is current", () => {
  net.frameMs = 300;
  writeFor(30, 1);
  for (const { events } of net.hosts.values()) expect(events.filter(({ kind }) => kind === "freshness")).toEqual([]);
});

test("a member whose changes reach nobody is late, and then stalled, and the others' copies stay current", () => {
  net.loses = (from, frame) => from === address(3) && isChange(frame);
  const beganMs = net.nowMs;
  writeFor(4, 3);
  expect(freshnessAt(1)).toMatchObject({ staleSinceMs: undefined, stalled: [] });
  expect(freshnessAt(1).late.get(idOf(3))).toBeLessThanOrEqual(beganMs);
  writeFor(25, 3);
  expect(freshnessAt(1)).toMatchObject({ staleSinceMs: undefined, stalled: [idOf(3)], isStuck: false });
  net.loses = () => false;
  net.run(8000);
  expect(freshnessAt(1)).toEqual(FRESH);
});

test("a copy that cannot apply what another member holds is stale, although only one member writes", () => {
  const { agent, database } = must(net.hosts.get(address(1)), "a host");
  agent.reportFitnessToPublish(() => !agent.freshness.isStuck);
  const [apply, beganMs] = [database.apply.bind(database), net.nowMs];
  database.apply = (_changes, _empties, dependencies) => apply([], [], dependencies);
  writeFor(5, 3);
  expect(freshnessAt(1).staleSinceMs).toBeLessThanOrEqual(beganMs);
  writeFor(25, 3);
  expect(freshnessAt(1).isStuck).toBe(true);
  expect(freshnessAt(2)).toEqual({ ...FRESH, unfitToPublish: [idOf(1)], isUneven: true });
});

test("every peer learns of a member's fitness to publish within a round, even if it asks that member more rarely", () => {
  net = new Net();
  net.config = { ...defaultAgentConfig, marksPerRound: 1 };
  const peers = [2, 3, 4, 5, 6];
  for (const n of [1, ...peers]) net.add(n);
  net.run(20_000);
  for (const isFit of [false, true]) {
    must(net.hosts.get(address(1)), "a host").agent.reportFitnessToPublish(() => isFit);
    net.run(defaultAgentConfig.markEveryMs + 100);
    expect(peers.map(freshnessAt)).toEqual(peers.map(() => ({ ...FRESH, unfitToPublish: isFit ? [] : [idOf(1)] })));
  }
});

test("a report of being unfit ends with the stream over which the member could withdraw it", () => {
  must(net.hosts.get(address(3)), "a host").agent.reportFitnessToPublish(() => false);
  net.run(2000);
  net.isCut = (from, to) => [from, to].sort().join() === [address(2), address(3)].join();
  net.closeCut();
  net.run(2000);
  expect([1, 2].map((n) => freshnessAt(n).unfitToPublish)).toEqual([[idOf(3)], []]);
});

test("a lapse ends only when the changes before its end have arrived, and not by a partial report", () => {
  const lapsesAt = (n: number) => must(net.hosts.get(address(n)), "a host").agent.lapses;
  const heardAfter = (leases: number, isPartial: boolean): number | undefined => {
    lapsesAt(3).own = { leases, isPartial };
    net.run(8000);
    return lapsesAt(1).heard.get(idOf(3));
  };
  expect([heardAfter(0b10, false), heardAfter(0b01, true)]).toEqual([0b10, 0b11]);
  net.loses = (from, frame) => from === address(3) && isChange(frame);
  writeFor(1, 3);
  expect(heardAfter(0, false)).toBe(0b11);
  net.loses = () => false;
  expect(heardAfter(0, false)).toBeUndefined();
});

test("a copy stays stale after a cut until it has the changes that the first answers offer", () => {
  net.loses = (from) => from === address(1);
  writeFor(4, 3);
  const { database, events } = must(net.hosts.get(address(1)), "a host");
  const apply = database.apply.bind(database);
  database.apply = (_changes, _empties, dependencies) => apply([], [], dependencies);
  writeFor(3, 3);
  net.loses = () => false;
  net.run(5000);
  const told = events.flatMap((event) => (event.kind === "freshness" ? [event.freshness.staleSinceMs] : []));
  expect(told.map((sinceMs) => sinceMs !== undefined)).toEqual(expect.arrayContaining([true]));
  expect(told).not.toContain(undefined);
});

test("two members without a stream between them are current through a third", () => {
  net.isCut = (from, to) => [from, to].sort().join() === [address(2), address(3)].join();
  net.closeCut();
  net.run(30_000);
  expect([freshnessAt(2), freshnessAt(3)]).toEqual([FRESH, FRESH]);
});

test("a copy that starts behind a cut is as old as its newest change", () => {
  writeFor(1, 1);
  const [{ database }, wroteMs] = [must(net.hosts.get(address(1)), "a host"), net.nowMs];
  database.members = { ...database.members, voters: () => [1, 2, 3].map(idOf) };
  net.remove(1);
  [net.isCut, net.losesDatagram] = [() => true, () => true];
  net.run(40_000);
  net.add(1, database, undefined, { boot: 2 });
  net.run(5000);
  expect(freshnessAt(1).staleSinceMs).toBeLessThanOrEqual(wroteMs);
});

/** Adds a fourth member, whose departure the first one has on record although it runs. */
function addDepartedMember(): void {
  net.add(4);
  const { database } = must(net.hosts.get(address(1)), "a host");
  const departure = (node: string) => (node === idOf(4) ? ({ how: "dead", hlc: 1n } as const) : undefined);
  database.members = { ...database.members, voters: () => [1, 2, 3].map(idOf), departure };
  net.run(10_000);
}

test("half of a cluster is stale behind a partition, although a member of the other half has not taken its departure back", () => {
  addDepartedMember();
  const half = [address(1), address(2)];
  net.isCut = net.losesDatagram = (from, to) => half.includes(from) !== half.includes(to);
  net.closeCut();
  net.run(40_000);
  expect(freshnessAt(1).staleSinceMs).toBeDefined();
});

test("a member that returns and dies before it has taken its departure back stops counting", () => {
  addDepartedMember();
  net.remove(4);
  net.run(40_000);
  expect(freshnessAt(1)).toEqual(FRESH);
});

test("a member that returns after it had stopped counting is as late as its whole absence", () => {
  const beganMs = net.nowMs;
  for (const n of [1, 2]) {
    const { database } = must(net.hosts.get(address(n)), "a host");
    database.members = { ...database.members, voters: () => [1, 2].map(idOf) };
  }
  net.isCut = net.losesDatagram = (from, to) => [from, to].includes(address(3));
  net.closeCut();
  writeFor(40, 3);
  expect(freshnessAt(1)).toEqual(FRESH);

  net.loses = (from, frame) => from === address(3) && isChange(frame);
  net.isCut = net.losesDatagram = () => false;
  net.run(60_000);
  expect(freshnessAt(1).late.get(idOf(3))).toBeLessThanOrEqual(beganMs);
  net.loses = () => false;
  net.run(30_000);
  expect(freshnessAt(1)).toEqual(FRESH);
});

test("a member that returns has time to send its changes before it counts as stalled", () => {
  const { database } = must(net.hosts.get(address(1)), "a host");
  database.members = { ...database.members, voters: () => [1, 2, 3].map(idOf) };
  net.isCut = net.losesDatagram = (from, to) => [from, to].includes(address(3));
  net.closeCut();
  writeFor(40, 3);
  net.loses = (from, frame) => from === address(3) && isChange(frame);
  net.isCut = net.losesDatagram = () => false;
  const { agent } = must(net.hosts.get(address(1)), "a host");
  for (let tenth = 0; tenth < 600 && !agent.reachable().includes(idOf(3)); tenth++) net.run(100);
  net.run(3000);
  expect([[...agent.freshness.late.keys()], agent.freshness.stalled]).toEqual([[idOf(3)], []]);
  net.run(4000);
  expect(agent.freshness.stalled).toEqual([idOf(3)]);
});

test("a process that stood still is stale until the others have answered", () => {
  const { agent } = must(net.hosts.get(address(1)), "a host");
  const now = { monotonicMs: net.nowMs + 60_000, wallMs: 0 };
  agent.handle({ kind: "wake", timer: { kind: "marks" } }, now);
  expect(agent.freshness.staleSinceMs).toBeLessThanOrEqual(net.nowMs);
  expect(agent.freshness.stalled).toEqual([]);
});

test("a process that stood still stays stale until it has the writes that an idle member has", () => {
  net.run(500);
  const [host, beganMs] = [must(net.hosts.get(address(1)), "a host"), net.nowMs];
  net.hosts.delete(address(1));
  writeFor(3, 3);
  net.hosts.set(address(1), host);
  net.loses = (_from, frame) => isChange(frame);
  net.give(address(1), { kind: "wake", timer: { kind: "marks" } });
  net.run(100);
  expect([...freshnessAt(1).late.keys()]).toEqual([idOf(3)]);
  expect(freshnessAt(1).staleSinceMs).toBeLessThanOrEqual(beganMs);
});

test("a process that stood still reports no stall of a member that has long been dead", () => {
  const { agent, database } = must(net.hosts.get(address(1)), "a host");
  database.members = { ...database.members, voters: () => [1, 2, 3].map(idOf) };
  net.remove(3);
  net.run(60_000);
  agent.handle({ kind: "wake", timer: { kind: "marks" } }, { monotonicMs: net.nowMs + 4000, wallMs: 0 });
  expect([[...agent.freshness.late.keys()].sort(), agent.freshness.stalled]).toEqual([[2, 3].map(idOf), []]);
});

test("a process that often stands still reports a stall once it has waited long enough in all", () => {
  net.loses = (from, frame) => from === address(3) && isChange(frame);
  writeFor(15, 3);
  const { agent } = must(net.hosts.get(address(1)), "a host");
  let monotonicMs = net.nowMs;
  const stalledAfter = (...pausesMs: number[]): unknown => {
    for (const ms of pausesMs)
      agent.handle({ kind: "wake", timer: { kind: "marks" } }, { monotonicMs: (monotonicMs += ms), wallMs: 0 });
    return agent.freshness.stalled;
  };
  const seconds = Array.from({ length: 6 }, () => 1000);
  expect(stalledAfter(60_000, ...seconds)).toEqual([]);
  expect(stalledAfter(60_000, ...seconds)).toEqual([idOf(3)]);
});

test.each([
  ["one of two is silent", 2, ["silent"], true],
  ["one of two has ended", 2, ["ended"], false],
  ["one of three is silent", 3, ["silent"], false],
  ["two of three have ended", 3, ["ended", "ended"], true],
] as const)("only half of a cluster that may be writing makes a copy stale: %s", (_, members, kinds, isStale) => {
  const late = kinds.map((kind, n): LateMember => ({
    node: idOf(n),
    currentAtMs: 7,
    kind,
    isOffered: false,
    isStalled: false,
  }));
  expect(verdictOf(late, { members, weight: 1 }).staleSinceMs).toBe(isStale ? 7 : undefined);
});
