/** The faults that the failover proofs play in several fleets, each with what it must do to the lists. */
import { setTimeout as delay } from "node:timers/promises";
import { expectWithin, type Fleet, type Host, outputOf } from "@patina/testkit";
import { expect } from "vitest";
import {
  listOf,
  listsAt,
  type Lookup,
  overConsul,
  overWatch,
  overXds,
  sampleDuring,
  samplesOf,
  untilAll,
  wrongIn,
  wrongNow,
} from "./failover-lists.ts";
import {
  avoidanceOf,
  farAgents,
  findingsAt,
  PATIENCE_MS,
  PROMISED_MS,
  reportSince,
  statesOf,
} from "./failover-site.ts";

/** Outlasts the declaration of death, the switch to borrowed lists, and the wait for a roll call. */
const BLOCKED_MS = 20_000;
/** A replica's lag counts as 0 until a member is found to be late. */
const LAG_NOTICED_MS = 5000;
/** How long a list must stay right before it counts as stable. */
const STAYS_MS = 3000;
/** Prints how an attempt to connect has ended. */
const CONNECT = `
  const end = (outcome) => process.stdout.write(outcome, () => process.exit());
  net.connect(Number(process.argv[2]), process.argv[1], () => end("open")).on("error", ({ code }) => end(code));
  setTimeout(end, 1000, "silence");`;

type Firewall = "DROP" | "REJECT";

/** Matches a list that has at least these hosts. */
function including(hosts: readonly Host[]): RegExp {
  return new RegExp(`^(?!error).*${listOf(hosts).replaceAll(" ", ".*")}`);
}

export async function expectFailoverBeforeDeath(fleet: Fleet, victim: Host): Promise<void> {
  const survivors = fleet.peersOf(victim);
  const far = farAgents(fleet);
  const token = await fleet.token("iad", "read");
  const early = [...listsAt(survivors, "wide"), ...listsAt([...survivors, ...far], "web")];
  for (const host of survivors) early.push(overConsul(host, "web", token));
  for (const host of [...survivors, ...far]) early.push(overWatch(host, "web"), await overXds(host, "web"));
  const uniquelyTagged = survivors.flatMap((host) => [
    overConsul(host, "db", token),
    ...listsAt([host], "db", victim.name),
  ]);
  const [lists, findings] = [listsAt([...survivors, ...far], "web"), findingsAt(survivors)];
  await untilAll(early, listOf(fleet.hosts("iad")));

  const samples = await sampleDuring([...lists, ...findings], async () => {
    const cutMs = performance.now();
    await fleet.powerOff(victim);
    await untilAll(early, listOf(survivors), PATIENCE_MS);
    reportSince(cutMs, `all ${early.length} lookups have avoided ${victim.name}`);
    const causes = await wrongNow(avoidanceOf(victim, survivors), "suspected");
    const lostTags = await wrongNow(uniquelyTagged, including([victim]));
    // The states are read last, so all the answers above were given before the host was declared dead.
    expect(await wrongNow(statesOf([victim], survivors), "suspect")).toEqual([]);
    expect({ causes, lostTags }).toEqual({ causes: [], lostTags: [] });
    await untilAll(statesOf([victim], survivors), "dead", PATIENCE_MS);
    await untilAll([...early, ...lists], listOf(survivors), PATIENCE_MS);
    expectWithin(PROMISED_MS, reportSince(cutMs, "it was declared dead and in no list"));
  });
  expect(wrongIn(samplesOf(lists, samples), including(survivors))).toEqual([]);
  expect(wrongIn(samplesOf(findings, samples), /^(?!error|.*unconfirmed-worker)/)).toEqual([]);
}

/** Leaves the firewall in place. */
export async function expectAllListedWithoutGossip(fleet: Fleet, firewall: Firewall): Promise<void> {
  const iad = fleet.hosts("iad");
  const lists = [...listsAt([...iad, ...farAgents(fleet)], "web"), ...listsAt(iad, "wide")];
  const [first, second] = [fleet.host("iad-1"), fleet.host("iad-2")];
  // An open connection could otherwise deliver one more report from the listening side.
  for (const end of ["toPort", "fromPort"])
    fleet.drop(iad, { to: iad, oneWay: true, [end]: first.ports.gossip, rejects: firewall === "REJECT" });
  const blockedMs = performance.now();
  const samples = await sampleDuring(lists, async () => {
    await untilAll(statesOf(iad, iad), "dead");
    reportSince(blockedMs, "the hosts have declared each other dead");
    await delay(Math.max(STAYS_MS, blockedMs + BLOCKED_MS - performance.now()));
  });

  const attempt = first.run([process.execPath, "-e", CONNECT, second.ip, `${second.ports.gossip}`]);
  expect(await outputOf(attempt)).toBe(firewall === "REJECT" ? "ECONNREFUSED" : "silence");
  expect.soft(wrongIn(samples, listOf(iad))).toEqual([]);
  // The other hosts' rows have been frozen since before the first sample.
  const aged = samples.filter(({ atMs, ageMs }) => ageMs !== undefined && atMs > LAG_NOTICED_MS);
  const tooYoung = aged.filter(({ atMs, ageMs = 0 }) => ageMs < atMs).map((it) => ({ ...it, text: "too young" }));
  expect(aged).not.toEqual([]);
  expect.soft(wrongIn(tooYoung, "")).toEqual([]);
}

/** For a region whose gossip is blocked. */
export async function expectDeadHostToLeave(
  fleet: Fleet,
  victim: Host,
  fail: () => unknown = async () => fleet.powerOff(victim),
): Promise<void> {
  const survivors = fleet.peersOf(victim);
  const samples = await sampleDuring(listsAt(survivors, "web"), async () => {
    const cutMs = performance.now();
    await fail();
    await expectToBecome(listsAt(survivors, "web"), listOf(survivors), cutMs, `${victim.name} has left the lists`);
  });
  expect(wrongIn(samples, including(survivors))).toEqual([]);
}

/** The lookups must give the wanted answer within the promised time since `startMs`, and then keep to it. */
export async function expectToBecome(
  lookups: readonly Lookup[],
  wanted: string | RegExp,
  startMs: number,
  what: string,
): Promise<void> {
  await untilAll(lookups, wanted, PATIENCE_MS);
  expectWithin(PROMISED_MS, reportSince(startMs, what));
  expect(wrongIn(await sampleDuring(lookups, async () => delay(STAYS_MS)), wanted)).toEqual([]);
}
