/** The observer is proved on the default fleet: each of its counts finds a planted fault in every interface, and nothing else. */
import { trustingFetch } from "@patina/api/client";
import { must } from "@patina/base";
import { DEFAULT_APP, type Finding, FLAWLESS, Fleet, type Machine, Observer, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await Fleet.start({ settings: () => ({ "dns.ttl_seconds": 1 }) });
});
afterAll(async () => fleet.stop());

const at = (hosts: string[], interfaces: string[]): string[] =>
  hosts.flatMap((host) => interfaces.map((name) => `${host} ${name}`));
const OF_THE_FLEET = ["endpoints", "watch", "dns"];
const AT_ROUTERS = [...OF_THE_FLEET, "placement", "consul", "prometheus"];
/** Everything that lists the machines of iad. */
const LISTS_OF_IAD = [
  ...at(["global-1", "global-2"], AT_ROUTERS),
  ...at(["iad-1", "iad-2", "iad-3"], [...AT_ROUTERS, "dns-nearest"]),
  ...at(["fra-1", "fra-2"], OF_THE_FLEET),
].toSorted();

/** Which region is nearest to a router is a matter of chance on one computer. */
const placesOf = (findings: readonly Finding[]): string[] =>
  findings
    .filter((it) => it.interface !== "dns-nearest" || !it.host.startsWith("global"))
    .map((it) => `${it.host} ${it.interface}`)
    .toSorted();
const machineInIad = (): Machine =>
  must(
    fleet.machines.running().find(({ worker }) => worker.name === "iad-2"),
    "a machine",
  );

async function untilFound(observer: Observer, places: readonly string[]): Promise<void> {
  await expect.poll(() => placesOf(observer.report().findings), { timeout: 20_000 }).toEqual(places);
}

test("the default fleet has TLS, enforced access, owned rows, 40 machines, and names beside addresses", async () => {
  for (const { api, consul } of fleet.hosts()) {
    expect(api).toMatch(/^https:/);
    expect((await trustingFetch(`${api}/v1/members`, {})).status).toBe(401);
    expect((await trustingFetch(`${consul}/v1/catalog/services`, {})).status).toBe(403);
  }
  const foreign = fleet.client("iad-1").transact([["DELETE FROM machines WHERE id = ?", [machineInIad().id]]]);
  await expect(foreign).rejects.toMatchObject({ code: "not-owner" });
  expect(fleet.machines.running(DEFAULT_APP)).toHaveLength(40);
  for (const all of [fleet.hosts(), fleet.machines.running()]) {
    expect(new Set(all.map(({ address }) => address.includes(".test")))).toEqual(new Set([true, false]));
  }
  expect(await fleet.patina("verify", "--all")).toMatchObject({ status: 0 });
});

test("machines that start and stop in order are no fault", async () => {
  // The bystander changes all the time, so with the usual lag this test would measure the computer's load.
  const observer = await Observer.start(fleet, { bystander: fleet.host("fra-1"), lagMs: 5000 });
  await fleet.machines.spread(DEFAULT_APP, 5, fleet.workers);
  await fleet.machines.stop(fleet.machines.running().slice(0, 5));
  await observer.untilRight();
  expect(await observer.stop()).toEqual(FLAWLESS);
});

test("a machine that has died and keeps its row is a dead endpoint", async () => {
  const observer = await Observer.start(fleet, { lagMs: 0 });
  const machine = machineInIad();
  fleet.machines.die([machine]);
  await untilFound(observer, LISTS_OF_IAD);
  await expect(observer.untilRight(1000)).rejects.toThrow(machine.id);
  await fleet.machines.stop([machine]);
  expect(await observer.stop()).toMatchObject({ dead: 1, missing: 0, silentSeconds: 0 });
});

test("a machine that runs and has lost its row is a missing endpoint, also after the row has returned", async () => {
  const observer = await Observer.start(fleet);
  const { id, app, address, worker } = machineInIad();
  await worker.client.transact([["DELETE FROM machines WHERE id = ?", [id]]]);
  await untilFound(observer, LISTS_OF_IAD);
  const insert = "INSERT INTO machines (id, app, address, worker, state) VALUES (?, ?, ?, ?, 'started')";
  await worker.client.transact([[insert, [id, app, address, worker.name]]]);
  await observer.untilRight();
  const report = await observer.stop();
  expect(report).toMatchObject({ dead: 0, missing: 1, silentSeconds: 0 });
  for (const { missing } of report.findings) expect(missing).toEqual([id]);
});

test("an answer that lacks an acknowledged write has a false age, and a denied app a false absence", async () => {
  const observer = await Observer.start(fleet, { apps: ["unwritten"], at: ({ name }) => name === "fra-1" });
  const machine = { id: "u", app: "unwritten", worker: fleet.host("iad-1"), ip: "127.9.0.1", address: "127.9.0.1:80" };
  await fleet.machines.adopt(machine, async () => undefined);
  const counting = (count: "falseAges" | "falseAbsences") => (): string[] =>
    observer
      .report()
      .findings.flatMap((it) => (it[count] > 0 ? it.interface : []))
      .toSorted();
  await expect
    .poll(counting("falseAbsences"), { timeout: 20_000 })
    .toEqual(["dns", "dns-nearest", "endpoints", "placement", "watch"]);
  await expect.poll(counting("falseAges"), { timeout: 20_000 }).toEqual(["endpoints", "placement"]);
  const { falseAges, falseAbsences } = await observer.stop();
  expect(Math.min(falseAges, falseAbsences)).toBeGreaterThan(1);
});

test("a bystander is late behind a cut, and an age that admits this is not false", async () => {
  const asked = fleet.host("fra-1");
  const observer = await Observer.start(fleet, {
    apps: [],
    interfaces: ["endpoints"],
    at: (host) => host === asked,
    bystander: fleet.host("iad-1"),
  });
  const beganMs = performance.now();
  await fleet.cutOff([asked], fleet.hosts("global"));
  await until("the bystander is four seconds late", () => observer.report().bystanderLateSeconds > 4);
  await fleet.heal();
  await observer.untilRight();
  const report = await observer.stop();
  expect(report).toMatchObject({ falseAges: 0, falseAbsences: 0 });
  expect(report.bystanderLateSeconds).toBeLessThan((performance.now() - beganMs) / 1000);
});

test("the time for which a router is down counts as seconds without an answer", async () => {
  const observer = await Observer.start(fleet);
  const beganMs = performance.now();
  await fleet.host("global-2").kill();
  await untilFound(observer, at(["global-2"], AT_ROUTERS).toSorted());
  await until("two seconds are counted", () => observer.report().silentSeconds > 2);
  const { dead, missing, silentSeconds } = await observer.stop();
  expect([dead, missing]).toEqual([0, 0]);
  expect(Math.abs(silentSeconds - (performance.now() - beganMs) / 1000)).toBeLessThan(1);
});

test("a region that starts empty after it lost its disks has lost all its machines, and nothing excuses that", async () => {
  const observer = await Observer.start(fleet, { at: ({ name }) => name === "global-1" });
  await fleet.loseDisks("fra");
  for (const host of fleet.hosts("fra")) host.configure({ checkpoint: undefined, "gossip.seeds": [] });
  await fleet.startAgents("fra");
  const lost = fleet.machines.running(DEFAULT_APP).filter(({ worker }) => worker.cluster === "fra");
  await until("all are missing", () => observer.report().missing === lost.length);
  expect(await observer.stop()).toMatchObject({ dead: 0, missing: 16 });
});
