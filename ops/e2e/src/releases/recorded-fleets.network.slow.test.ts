/** Today's agents and commands take over the stopped fleet that each release has left. `record.ts` makes the recordings. */
import { X509Certificate } from "node:crypto";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { API } from "@patina/contract";
import { expiryOf } from "@patina/security";
import { type Fleet, type Host, needsRecordings, outputOf, RELEASES, runPatina, succeeds } from "@patina/testkit";
import { describe, expect, test } from "vitest";
import { enrol } from "../testing/enrolling.ts";
import { clientPair, clientWith, headerFor, isAccepted, memberPair } from "../testing/listeners.ts";
import { put } from "../testing/replicas.ts";
import { untilCheckpointed } from "../testing/restores.ts";
import { expectPassing, machineIds, outOf, SOON } from "../testing/workers.ts";
import type { Facts } from "./facts.ts";
import { resumed } from "./resumed.ts";

const IAD = ["--region", "iad"];
const YEAR_MS = 365 * 86_400_000;

describe.each(RELEASES)("the fleet of %s", needsRecordings(), (release) => {
  test("keeps its data and its credentials, and goes on working", async () => {
    const { fleet, facts } = resumed<Facts>(release);
    await fleet.startAgents("iad");
    // Without the router and the far region, only followed.db can supply these machines.
    if (facts.followed) await expectPassing(fleet.host("iad-1"), facts.followed);
    await fleet.startAgents();
    await expectRecordedRows(fleet, facts);
    // The first release has only rows, and no fleet directory.
    if (facts.tokens === undefined) await useFleetFile(fleet, facts);
    else {
      await useFleetDirectory(fleet, facts);
      await expectRecords(fleet, facts);
      await useCredentials(fleet, facts.tokens, facts.revokedToken);
      await addHost(fleet, facts);
    }
    expect(fleet.hosts().flatMap(({ failures }) => failures)).toEqual([]);
  });

  test("is restored from its store, and again after today's agents have added to that", async () => {
    const { fleet, facts } = resumed<Facts>(release);
    await restartEmpty(fleet.hosts());
    await expectRecordedRows(fleet, facts);

    const first = fleet.host("iad-1");
    const ids = [...(await machineIds(first)), "today"].sort();
    await put(first, ["today"]);
    await untilCheckpointed(first);
    await fleet.killAgents();
    await restartEmpty(fleet.hosts("iad"));
    expect(await machineIds(first)).toEqual(ids);
  });
});

/** An enrolled host keeps its keys beside its node directory. */
async function restartEmpty(hosts: readonly Host[]): Promise<void> {
  for (const { nodeDir } of hosts) rmSync(nodeDir, { recursive: true });
  await Promise.all(hosts.map(async (host) => host.start()));
}

async function expectRecordedRows(fleet: Fleet, facts: Facts): Promise<void> {
  for (const [cluster, answers] of Object.entries(facts.rows))
    for (const [sql, rows] of Object.entries(answers))
      for (const { client, name } of fleet.hosts(cluster))
        expect((await client.query(sql)).rows, `${sql} at ${name}`).toEqual(rows);
}

async function expectRecords(fleet: Fleet, facts: Facts): Promise<void> {
  const [first, second] = [fleet.client("iad-1"), fleet.client("iad-2")];
  // An upgrade must not invent a change either, such as that of a weight which the release did not record.
  if (facts.history) expect((await first.history("shop", {})).changes).toMatchObject(facts.history);
  for (const [name, note] of Object.entries(facts.moveNotes ?? {}))
    expect(await fleet.client(name).request("/v1/moves/moved")).toMatchObject({ note });
  if (facts.revocations) expect((await second.call(API.listRevocations)).revocations).toMatchObject(facts.revocations);
  if (facts.joinToken) expect(await outOf("iad-2", fleet.host("iad-1"))).toBe("drained");
  const { events } = await second.call(API.listEvents);
  for (const event of facts.events ?? []) expect(events).toContainEqual(expect.objectContaining(event));
  for (const { client } of fleet.hosts())
    expect(await client.request("/v1/local-apps")).toMatchObject({ patterns: facts.localApps ?? [] });
}

async function useFleetFile(fleet: Fleet, { checkpoint }: Facts): Promise<void> {
  const env = { ...fleet.env, PATINA_ADDR: undefined, PATINA_IDENTITY: undefined };
  const patina = async (...args: string[]): Promise<string> =>
    outputOf(runPatina(args, { ...env, PATINA_FLEET: join(fleet.dir, "fleet.json") }));
  await patina("verify", "--all", "--within", "60");
  await patina("checkpoint", "verify", checkpoint, ...IAD);

  // These are the first steps of "Enforcing access" in the upgrade page.
  const host = fleet.host("iad-1");
  await patina("tls", "issue", "--ca", join(fleet.dir, "iad"), "--out", host.tlsDir, "--renew", "--host", host.ip);
  const token = (await patina("token", "create", "--right", "read", ...IAD)).trim();
  await fleet.untilEqual("iad");
  await host.restart({ "api.access": "enforce" });
  expect([(await fetch(`${host.plainApi}/v1/members`)).status, await isAccepted(host, token)]).toEqual([401, true]);
}

async function useFleetDirectory(fleet: Fleet, { checkpoint }: Facts): Promise<void> {
  await outputOf(fleet.patina("verify", "--all", "--within", "60"));
  await outputOf(fleet.patina("checkpoint", "verify", checkpoint, ...IAD));
  expect(await outputOf(fleet.patina("fleet", "list"))).toContain("fra-1");

  // A second host has a join bundle of that release, and gets a new one from a copy of the directory.
  const at = (path: string): string => join(fleet.dir, path);
  const joinSpare = async (): Promise<string | undefined> => {
    await outputOf(fleet.patina("join", at("spare.machine"), "--etc", at("etc"), "--data", at("data"), "--no-start"));
    return /^advertise = "https:.*/m.exec(readFileSync(at("etc/iad.toml"), "utf8"))?.[0];
  };
  const address = await joinSpare();
  const again = ["fleet", "add", "spare", ...IAD, "--address", "127.0.2.1", "--out", at("spare.machine")];
  await outputOf(fleet.patina(...again, "--dir", at("spare-fleet")));
  expect([address, await joinSpare()]).toEqual([expect.stringContaining("127.0.2.1"), address]);

  // Up to 0.2.0, certificates lasted one year.
  await fleet.deliver(await outputOf(fleet.provision("renew", "--out", at("bundles"))));
  const expiresMs = expiryOf(new X509Certificate(memberPair(fleet.host("iad-1")).certificate));
  expect(Math.round((expiresMs - fleet.nowMs()) / YEAR_MS)).toBe(10);
}

async function useCredentials(fleet: Fleet, tokens: NonNullable<Facts["tokens"]>, revoked?: string): Promise<void> {
  const host = fleet.host("iad-2");
  const verdicts = async (name: keyof typeof tokens): Promise<boolean[]> => {
    const signing = clientWith(host, async () => headerFor(fleet, clientPair(join(fleet.dir, name), "iad"), host));
    return [await isAccepted(host, tokens[name]), await succeeds(signing.request("/v1/members"))];
  };
  expect(await verdicts("lost")).toEqual([true, true]);
  await outputOf(fleet.patina("revoke", "token", tokens.lost, ...IAD));
  await outputOf(fleet.patina("revoke", "certificate", join(fleet.dir, "lost/iad.crt"), ...IAD));
  await expect.poll(async () => verdicts("lost"), SOON).toEqual([false, false]);
  expect(await verdicts("kept")).toEqual([true, true]);

  if (revoked === undefined) return;
  expect(await isAccepted(host, revoked)).toBe(false);
  const { stderr } = await fleet.patina("token", "extend", revoked, "--expires", "365d", ...IAD);
  expect(stderr).toContain("A revoked one cannot be extended");
}

async function addHost(fleet: Fleet, { joinToken }: Facts): Promise<void> {
  const host = joinToken === undefined ? await fleet.install("iad") : fleet.blankHost("iad");
  if (joinToken !== undefined) await outputOf(enrol(host, fleet.host("iad-1"), joinToken));
  await host.start();
  const ids = [...(await machineIds(fleet.host("iad-1"))), "new"].sort();
  await put(host, ["new"]);
  await fleet.untilEqual("iad");
  expect(await machineIds(host)).toEqual(ids);
}
