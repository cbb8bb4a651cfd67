/** A region loses all its signers at once. Its enrolled hosts find the new ones, also those whose certificates have expired meanwhile. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { API } from "@patina/contract";
import { certifyKey, expiryOf, hostId, memberNameOf, openAuthorityFile } from "@patina/security";
import { newNodeId } from "@patina/system";
import { type Fleet, type Host, outputOf, until, untilJoined, untilNamed } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { certificateOf, enrol, joinToken } from "../testing/enrolling.ts";
import { startQuietFleet } from "../testing/fleets.ts";

const DAY_MS = 86_400_000;
const WITHIN_MS = 120_000;

/** Gives a host a certificate with so much time left. TLS would not see a skip. */
async function age(fleet: Fleet, host: Host, leftMs: number): Promise<void> {
  const signers = openAuthorityFile(readFileSync(join(fleet.authority("iad"), "signers.pem"), "utf8"), "signers.pem");
  const leaf = certificateOf(host);
  const member = { ...must(memberNameOf(leaf), "a member"), hosts: [host.address], publicKey: leaf.publicKey };
  const untilMs = Date.now() + leftMs;
  const certificate = await certifyKey(signers, member, { fromMs: untilMs - 30 * DAY_MS, untilMs }, newNodeId());
  writeFileSync(join(host.disk, "iad/tls/member.crt"), certificate);
}

const isRenewed = (host: Host): boolean => expiryOf(certificateOf(host)) > Date.now() + 29 * DAY_MS;

test("all signers are replaced at once, and enrolled hosts renew", { timeout: 400_000 }, async () => {
  const fleet = await startQuietFleet({ global: 1, iad: 2 });
  onTestFinished(async () => fleet.stop());
  const former = fleet.hosts("iad");
  for (const signer of former) await fleet.addSigner(signer);
  const { token } = await joinToken(fleet);
  const [running, sleeper, removed] = [fleet.blankHost("iad"), fleet.blankHost("iad"), fleet.blankHost("iad")];
  for (const host of [running, sleeper, removed]) {
    await outputOf(enrol(host, fleet.host("iad-1"), token));
    await host.start();
  }
  await untilJoined(fleet.hosts("iad"));
  await untilNamed(fleet.hosts("iad"));
  await fleet.untilEqual("iad");
  await outputOf(fleet.patina("members")); // The operator has seen this fleet.
  for (const host of [sleeper, removed]) {
    await host.stop();
    await age(fleet, host, -1000);
  }
  await expect
    .poll(async () => fleet.patina("workers", "remove", removed.name, "--region", "iad"), { timeout: WITHIN_MS })
    .toMatchObject({ status: 0, stderr: expect.stringContaining("stays valid") as unknown });
  await fleet.untilEqual("iad");

  const nodes = await Promise.all(former.map(async (signer) => (await signer.digest()).node));
  await Promise.all(former.map(async (signer) => fleet.discard(signer, "kill")));
  await age(fleet, running, 15 * DAY_MS);
  for (const { name } of former) {
    const { stderr } = await fleet.patina("workers", "remove", name, "--region", "iad", "--revoke", "--force");
    expect(stderr).toContain("is revoked");
  }
  const { revocations } = await running.client.call(API.listRevocations);
  expect(revocations.map(({ id }) => id).toSorted()).toEqual(nodes.map((node) => hostId("iad", node)).toSorted());

  const signer = await fleet.add("iad", { settings: { "gossip.seeds": [running.gossip] } });
  await fleet.addSigner(signer);
  await until("the running host has renewed", () => isRenewed(running), WITHIN_MS);

  // The line in its start script names a signer that is gone, and its token has ended.
  await outputOf(fleet.patina("revoke", "token", token, "--region", "iad"));
  const booted = await sleeper.join(former[0]?.api ?? "", "--token", token, "--wait", "0");
  expect([booted.status, booted.stderr]).toEqual([0, expect.stringContaining("has enrolled before")]);
  sleeper.launch();
  removed.launch();
  await until("the host that was off has renewed", () => isRenewed(sleeper), WITHIN_MS);
  await running.client.transact(["INSERT INTO machines (id, app, state) VALUES ('m-1', 'web', 'started')"]);
  const hasRow = async (): Promise<boolean> =>
    (await sleeper.client.query("SELECT id FROM machines").catch(() => undefined))?.rows.length === 1;
  await until(() => `it replicates again: ${sleeper.lastWords()}`, hasRow, WITHIN_MS);
  await until("the removed host is refused", () => removed.log().includes("an operator has removed it"), WITHIN_MS);
  const health = await fetch(`${removed.plainApi}/readyz`);
  expect([isRenewed(removed), await health.json()]).toEqual([
    false,
    { ready: false, certificate_ended: expect.any(String) },
  ]);
});
