/** Enrolled hosts in numbers and through time: ten at once, 400 days, a week without signers, and a rotation of the keys. */
import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expiryOf, memberNameOf } from "@patina/security";
import { type CommandResult, type Fleet, type Host, outputOf, until, untilJoined } from "@patina/testkit";
import { expect, onTestFinished, test, vi } from "vitest";
import { certificateOf, enrol, joinToken, keyFileOf } from "../testing/enrolling.ts";
import { startQuietFleet } from "../testing/fleets.ts";

vi.setConfig({ testTimeout: 600_000 });

const DAY_MS = 86_400_000;
const WITHIN_MS = 120_000;

/** Every worker of the fleet is a signer. */
async function startWithSigners(hosts: Readonly<Record<string, number>>): Promise<Fleet> {
  const fleet = await startQuietFleet(hosts);
  onTestFinished(async () => fleet.stop());
  for (const host of fleet.hosts("iad")) await fleet.addSigner(host);
  return fleet;
}

async function startEnrolled(fleet: Fleet, signer: Host, token: string): Promise<Host> {
  const host = fleet.blankHost("iad");
  await outputOf(enrol(host, signer, token));
  await host.start();
  return host;
}

function daysLeft(fleet: Fleet, certificate: X509Certificate): number {
  return (expiryOf(certificate) - fleet.nowMs()) / DAY_MS;
}

/** For each round in which no signer has answered, the seconds until the next. */
function pausesOf(host: Host): number[] {
  return host.logged().flatMap(({ againSeconds }) => (typeof againSeconds === "number" ? againSeconds : []));
}

/** Skips this time, and then the host's pause whenever a round fails, as it may while a signer is busy. */
async function skipUntil(fleet: Fleet, host: Host, seconds: number, isDone: () => boolean): Promise<void> {
  let failed = pausesOf(host).length;
  await fleet.skip({ seconds });
  const look = async (): Promise<boolean> => {
    const pauses = pausesOf(host);
    if (pauses.length > failed) await fleet.skip({ seconds: (pauses.at(-1) ?? 0) + 1 });
    failed = pauses.length;
    return isDone();
  };
  await until(`${host.name} has the signer's answer`, look, WITHIN_MS);
}

async function rotate(fleet: Fleet, cluster: string): Promise<CommandResult> {
  return fleet.patina("fleet", "rotate", "--region", cluster, "--out", join(fleet.dir, "machines"));
}

/** Tries until all agents have loaded the files of the round before. Returns what the command has printed. */
async function beginRound(fleet: Fleet, cluster: string): Promise<string> {
  let result: CommandResult | undefined;
  const hasBegun = async (): Promise<boolean> => (result = await rotate(fleet, cluster)).status === 0;
  await until(() => `a round begins: ${result?.stderr}`, hasBegun, WITHIN_MS);
  return result?.stdout ?? "";
}

test("ten hosts join at once with one token", async () => {
  const fleet = await startWithSigners({ iad: 1 });
  const { token } = await joinToken(fleet);
  const starting = Array.from({ length: 10 }, async () => startEnrolled(fleet, fleet.host("iad-1"), token));
  await Promise.allSettled(starting); // After a failure, no agent may start behind the fleet's stop.
  const hosts = await Promise.all(starting);
  await untilJoined(fleet.hosts());
  await fleet.untilEqual("iad", WITHIN_MS);
  expect(new Set(hosts.map((host) => memberNameOf(certificateOf(host))?.node)).size).toBe(10);
});

test("certificates last through 400 days without an operator, and through a week without signers", async () => {
  const fleet = await startWithSigners({ iad: 2 });
  const signers = fleet.hosts("iad");
  const host = await startEnrolled(fleet, fleet.host("iad-1"), (await joinToken(fleet)).token);

  // They go down just before the renewal is due.
  await fleet.skip({ hours: 9 * 24 });
  for (const signer of signers) await signer.stop();
  const before = pausesOf(host).length;
  for (let day = 1; day <= 7; day++) {
    const seen = pausesOf(host).length;
    await fleet.skip({ hours: 24 });
    await until("the host has tried", () => pausesOf(host).length > seen, WITHIN_MS);
  }
  await host.client.transact(["INSERT INTO machines (id, app, state) VALUES ('m-1', 'web', 'started')"]);
  await until(
    "the host warns",
    async () => /no signer has renewed/.test(String((await host.readiness()).warnings)),
    WITHIN_MS,
  );
  expect(await host.readiness()).toMatchObject({ ready: true });
  expect(pausesOf(host).length - before).toBeLessThan(12);
  expect(pausesOf(host).at(-1)).toBeGreaterThanOrEqual(1800);

  // The host has enrolled at the other signer, which stays down.
  await fleet.host("iad-2").start();
  const isRenewed = (): boolean => daysLeft(fleet, certificateOf(host)) > 29;
  await skipUntil(fleet, host, 3600, isRenewed);
  for (let day = 16; day < 400; day += 28) await skipUntil(fleet, host, 28 * 86_400, isRenewed);
  expect(
    fleet
      .host("iad-2")
      .logged()
      .filter(({ hasExpired }) => hasExpired === true),
  ).toEqual([]);
  for (const { tlsDir } of signers)
    expect(daysLeft(fleet, new X509Certificate(readFileSync(join(tlsDir, "member.crt"))))).toBeGreaterThan(3000);
  expect([host.isRunning, host.failures]).toEqual([true, []]);
});

test("enrolled hosts follow a rotation, which waits for them, and routers answer with their machines", async () => {
  const fleet = await startWithSigners({ global: 1, iad: 1 });
  const signer = fleet.host("iad-1");
  const { token } = await joinToken(fleet);
  const host = await startEnrolled(fleet, signer, token);
  await untilJoined(fleet.hosts("iad"));
  const kept = (name: string): string => readFileSync(join(fleet.authority("iad"), name), "utf8");
  const issuer = certificateOf(host).issuer;

  for (const round of [1, 2, 3]) {
    const printed = await beginRound(fleet, "iad");
    if (round === 1) expect((await rotate(fleet, "iad")).stderr).toMatch(/cut off[^]*iad-1/);
    if (round === 2) {
      // All machines trust the new authority by now, so the command can list the enrolled ones.
      expect((await rotate(fleet, "iad")).stderr).toContain(`${host.address} (enrolled): has the old files`);
    }
    await fleet.deliver(printed);
    // The longest pause of a host in a small region.
    await skipUntil(fleet, host, 30, () => keyFileOf(host, "keyring.json") === kept("keyring.json"));
  }
  expect(keyFileOf(host, "ca.crt")).toBe(kept("ca.crt"));
  expect(kept("ca.crt").match(/BEGIN CERTIFICATE/g)).toHaveLength(2);
  expect(certificateOf(host).issuer).not.toBe(issuer);

  const late = fleet.blankHost("iad");
  expect((await enrol(late, signer, token)).stderr).toContain("join with a new token");
  await outputOf(enrol(late, signer, (await joinToken(fleet)).token));

  await fleet.deliver(await beginRound(fleet, "global"));
  const routers = readFileSync(join(fleet.authority("global"), "ca.crt"), "utf8");
  await skipUntil(fleet, host, 30, () => keyFileOf(host, "routers/global.crt") === routers);
  await fleet.deliver(await beginRound(fleet, "global"));

  // Now only the enrolled host can publish, and answer the router.
  await signer.stop();
  await host.client.transact(["INSERT INTO machines (id, app, state) VALUES ('m-1', 'late', 'started')"]);
  const placement = async (): Promise<string> => (await fleet.host("global-1").fetch("/v1/apps/late/placement")).text();
  await until("the router has the machine", async () => (await placement()).includes("m-1"), WITHIN_MS);
});
