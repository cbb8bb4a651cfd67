/**
 * A dead host loses its traffic before it is declared dead, and a running host keeps its traffic or gets it back.
 *
 * A worker that loses contact again within 30 s of a return is avoided as flapping. The tests are therefore ordered so
 * that each victim has had a restart or steady contact since its last fault.
 */
import { setTimeout as delay } from "node:timers/promises";
import {
  buildRelease,
  expectWithin,
  type Fleet,
  type Host,
  LAST_RELEASE,
  needsRealNetwork,
  needsRelease,
  THREE_HOSTS,
  TWO_REGIONS,
} from "@patina/testkit";
import { afterAll, beforeAll, beforeEach, describe, expect, test } from "vitest";
import { eventsOf } from "../testing/events.ts";
import {
  expectAllListedWithoutGossip,
  expectDeadHostToLeave,
  expectFailoverBeforeDeath,
  expectToBecome,
} from "../testing/failover-faults.ts";
import { listOf, listsAt, sampleDuring, samplesOf, untilAll, wrongIn, wrongNow } from "../testing/failover-lists.ts";
import {
  avoidanceOf,
  farAgents,
  findingsAt,
  hasRouters,
  PATIENCE_MS,
  PROMISED_MS,
  reportSince,
  settle,
  startSite,
  statesOf,
} from "../testing/failover-site.ts";

const LAYOUTS = [
  ["standalone", THREE_HOSTS],
  ["with routers", TWO_REGIONS],
] as const;
const WHOLE = "iad-1 iad-2 iad-3";
const FREEZE_MS = 3000;
const PAUSE_MS = 10_000;
const LOSS = { percent: 10, forMs: 60_000, wholeShareMin: 0.99 } as const;
/** Long enough for a suspicion to arise, and for a finding to be reported. */
const AFTERMATH_MS = 4000;

let fleet: Fleet;
let iad: Host[];
let a: Host, b: Host, c: Host;

async function loseATenthOfThePackets(): Promise<void> {
  const lists = listsAt([...iad, ...farAgents(fleet)], "web");
  for (const host of fleet.workers) fleet.drop([host], { oneWay: true, percent: LOSS.percent });
  const samples = await sampleDuring(lists, async () => delay(LOSS.forMs));
  const whole = samples.filter(({ text }) => text === WHOLE);
  console.log(`${whole.length} of ${samples.length} lists were whole`);
  for (const host of fleet.workers) expect(fleet.dropped(host), host.name).toBeGreaterThan(0);
  expect(whole.length / samples.length, wrongIn(samples, WHOLE).join("\n")).toBeGreaterThanOrEqual(LOSS.wholeShareMin);
}

/** What the host `a` must list once `fault` has left it without its peers. Only `b` has the tag of `tagged`. */
async function expectOwnMachines(fault: () => Promise<unknown>, tagged = ""): Promise<void> {
  const untagged = ["web", "wide", "peers", "abroad"].flatMap((app) => listsAt([a], app));
  const samples = await sampleDuring(untagged, async () => {
    const startMs = performance.now();
    await fault();
    await expectToBecome(listsAt([a], "web"), a.name, startMs, `${a.name} has preferred its own machine`);
    const abroad = hasRouters(fleet) ? "fra-1" : listOf([b, c]);
    await expectToBecome(listsAt([a], "abroad"), abroad, startMs, `an app without a machine there has used ${abroad}`);
  });
  expect.soft(wrongIn(samples, /^(iad|fra)-/)).toEqual([]);
  expect.soft(await wrongNow(listsAt([a], "wide"), a.name)).toEqual([]);
  expect.soft(await wrongNow(listsAt([a], "db", a.name), a.name)).toEqual([]);
  expect.soft(await wrongNow(listsAt([a], "db", b.name), tagged)).toEqual([]);
}

async function restartEachAgent(): Promise<void> {
  for (const host of iad) {
    const peers = fleet.peersOf(host);
    const samples = await sampleDuring(listsAt([...peers, ...farAgents(fleet)], "web"), async () => {
      await host.stop();
      await untilAll(statesOf([host], peers), "left");
      await host.start();
      await untilAll([...statesOf([host], peers), ...statesOf(peers, [host])], "alive");
      await delay(AFTERMATH_MS);
    });
    expect(wrongIn(samples, WHOLE), `while ${host.name} restarted`).toEqual([]);
  }
}

async function freezeBriefly(): Promise<void> {
  const observers = [b, c, ...farAgents(fleet)];
  const [heavy, only] = [listsAt(observers, "heavy"), listsAt(observers, "only")];
  const [findings, avoidance] = [findingsAt(iad), avoidanceOf(a, [b, c])];
  const events = await eventsOf(fleet, "iad");
  const earlier = await Promise.all(findings.map(async ({ ask }) => (await ask()).text.split(" ")));
  const samples = await sampleDuring([...heavy, ...only, ...findings, ...avoidance], async () => {
    a.freeze();
    await delay(FREEZE_MS);
    a.thaw();
    await untilAll(listsAt(observers, "web"), WHOLE, PATIENCE_MS);
    await delay(AFTERMATH_MS);
  });
  expect(wrongIn(samplesOf(heavy, samples), listOf([a, a, a, b]))).toEqual([]);
  expect(wrongIn(samplesOf(only, samples), a.name)).toEqual([]);
  const names = new Set(samplesOf(findings, samples).flatMap(({ text }) => text.split(" ")));
  expect([...names].filter((name) => name !== "" && !earlier.flat().includes(name))).toEqual([]);
  expect(await eventsOf(fleet, "iad")).toEqual(events);
  // Without a demotion, the guards would not have been tested.
  expect(new Set(samplesOf(avoidance, samples).map(({ text }) => text))).toEqual(new Set(["", "suspected"]));
}

async function pauseBehindABlockedPath(): Promise<void> {
  const lists = listsAt(iad, "web");
  fleet.drop([b], { to: [c], toPort: b.ports.gossip });
  expect(wrongIn(await sampleDuring(lists, async () => delay(AFTERMATH_MS)), WHOLE)).toEqual([]);
  expect(fleet.dropped(b)).toBeGreaterThan(0);
  b.freeze();
  await Promise.all([delay(PAUSE_MS), untilAll(statesOf([b], [a, c]), "dead", PATIENCE_MS)]);
  b.thaw();
  await expectToBecome(lists, WHOLE, performance.now(), "the hosts have listed each other again");
}

async function isolateTwice(): Promise<void> {
  const lists = listsAt([a], "web");
  for (const round of ["first", "second"]) {
    const blockPorts = async (): Promise<void> => {
      for (const toPort of [a.ports.gossip, a.ports.api]) fleet.drop([a], { to: [b, c], toPort });
    };
    // Only a router can tell the host that its peers are running.
    await expectOwnMachines(blockPorts, hasRouters(fleet) ? b.name : "");
    await fleet.heal();
    const healedMs = performance.now();
    const samples = await sampleDuring(lists, async () => {
      await untilAll(statesOf([b, c], [a]), "alive", PATIENCE_MS);
      await untilAll(lists, WHOLE, PATIENCE_MS);
      expectWithin(PROMISED_MS, reportSince(healedMs, `${a.name} has listed its peers again`));
      await delay(AFTERMATH_MS);
    });
    const complete = samples.filter((it) => it.complete === true);
    expect(complete, `complete lists after the ${round} isolation`).not.toEqual([]);
    expect.soft(wrongIn(complete, WHOLE), `complete lists after the ${round} isolation`).toEqual([]);
  }
}

async function losePeerBesideADepartedHost(): Promise<void> {
  const lists = listsAt([b], "web");
  fleet.drop([c], { to: [a, b], toPort: c.ports.gossip });
  const blockedMs = performance.now();
  await untilAll(statesOf([c], [a, b]), "dead", PATIENCE_MS);
  await untilAll(lists, listOf([a, b]));
  const duringFreeze = await sampleDuring(lists, async () => {
    a.freeze();
    await delay(FREEZE_MS);
    a.thaw();
    await delay(AFTERMATH_MS);
  });
  expect(wrongIn(duringFreeze, listOf([a, b]))).toEqual([]);

  const rowsAgeMs = performance.now() - blockedMs;
  const afterCut = await sampleDuring(lists, async () => {
    const cutMs = performance.now();
    await fleet.powerOff(a);
    const borrowed = listsAt([c], "web");
    await expectToBecome([...lists, ...borrowed], listOf([b, c]), cutMs, `${a.name} has left the lists`);
    await delay(AFTERMATH_MS);
  });
  expect(afterCut.filter(({ text, ageMs = Infinity }) => text.includes(c.name) && ageMs < rowsAgeMs)).toEqual([]);
}

describe.each(LAYOUTS)("three hosts, %s", needsRealNetwork(), (_, layout) => {
  beforeAll(async () => {
    fleet = await startSite(layout);
    iad = fleet.hosts("iad");
    [a, b, c] = [fleet.host("iad-1"), fleet.host("iad-2"), fleet.host("iad-3")];
  });
  beforeEach(async () => settle(fleet));
  afterAll(async () => fleet.stop());

  test("a host without power is avoided before it is declared dead", async () => expectFailoverBeforeDeath(fleet, c));

  test("the lists stay whole while every path loses a tenth of its packets", loseATenthOfThePackets);

  test("the last host prefers its own machines after two hosts have lost power", async () => {
    await expectOwnMachines(async () => Promise.all([fleet.powerOff(b), fleet.powerOff(c)]));
  });

  test("running hosts stay listed while a firewall drops all gossip, and a dead host leaves", async () => {
    await expectAllListedWithoutGossip(fleet, "DROP");
    await expectDeadHostToLeave(fleet, c);
  });

  test("running hosts stay listed while a firewall rejects all gossip, and a frozen agent leaves", async () => {
    await expectAllListedWithoutGossip(fleet, "REJECT");
    await expectDeadHostToLeave(fleet, c, () => c.freeze());
  });

  test("a host without gossip returns when a peer dies, but not when one freezes", losePeerBesideADepartedHost);

  test("a clean restart of an agent changes no list", restartEachAgent);

  test("a freeze of three seconds takes neither most of an app nor an only machine", freezeBriefly);

  test("two hosts without direct gossip list each other again after one has paused", pauseBehindABlockedPath);

  test("a host that reaches neither port of its peers prefers its own machines, twice in a row", isolateTwice);

  describe("beside an agent of the last release", needsRelease(LAST_RELEASE), () => {
    beforeAll(async () => {
      await settle(fleet);
      await a.downgrade(buildRelease(LAST_RELEASE));
    });

    test("both releases avoid a host without power before it is declared dead", async () => {
      await expectFailoverBeforeDeath(fleet, c);
    });

    test("both releases keep the running hosts while all gossip is dropped, and notice a death", async () => {
      await expectAllListedWithoutGossip(fleet, "DROP");
      await expectDeadHostToLeave(fleet, c);
    });
  });
});

describe.each(LAYOUTS)("a region of two, %s", needsRealNetwork(), (_, layout) => {
  beforeAll(async () => {
    fleet = await startSite({ ...layout, hosts: { iad: 2 } });
  });
  beforeEach(async () => settle(fleet));
  afterAll(async () => fleet.stop());

  test("both hosts stay listed while a firewall rejects their gossip", async () => {
    await expectAllListedWithoutGossip(fleet, "REJECT");
  });

  test("both hosts stay listed while a firewall drops their gossip, and a dead host leaves", async () => {
    await expectAllListedWithoutGossip(fleet, "DROP");
    await expectDeadHostToLeave(fleet, fleet.host("iad-2"));
  });
});
