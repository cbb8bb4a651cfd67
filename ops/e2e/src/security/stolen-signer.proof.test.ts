/** The stolen host ran a router and its region's only signer. Neither gets a new secret, and the enrolled host stays. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type CommandResult, outputOf, Runbook, untilJoined, untilNamed } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { enrol, joinToken, keyFileOf } from "../testing/enrolling.ts";
import { startQuietFleet } from "../testing/fleets.ts";
import { failure, moveStore, storeAt, storeUrl } from "../testing/stores.ts";

const SOON = { timeout: 120_000, interval: 1000 };

test("the steps for a stolen host work for a router and the only signer", { timeout: 600_000 }, async () => {
  const fleet = await startQuietFleet({ global: 1, iad: 2 });
  onTestFinished(async () => fleet.stop());
  const [stolen, kept] = [fleet.host("iad-1"), fleet.host("iad-2")];
  const router = await fleet.add("global", { on: stolen });
  await fleet.addSigner(stolen);
  const enrolled = fleet.blankHost("iad");
  await outputOf(enrol(enrolled, stolen, (await joinToken(fleet)).token));
  await enrolled.start();
  for (const cluster of fleet.clusters) await untilJoined(fleet.hosts(cluster));
  await untilNamed(fleet.hosts("iad"));

  const store = storeUrl(fleet, "next");
  for (const { name: HOST, cluster: REGION } of [stolen, router]) {
    const page = new Runbook("../guide/operate/keys#A stolen host", fleet.patina);
    await page.next("workers remove", { HOST, REGION });
    if (HOST === stolen.name)
      expect(await moveStore(fleet, store)).toSatisfy(failure(`${router.name} is still listed`));
    page.skipTo("patina token list");
    for (const command of ["token list", "members", "events"]) await page.next(command, { REGION });
  }

  const rotate = async (cluster: string): Promise<CommandResult> =>
    fleet.provision("rotate", "--region", cluster, "--out", join(fleet.dir, "machines"));
  for (const cluster of fleet.clusters)
    expect((await rotate(cluster)).stderr).toContain(`${enrolled.address} (enrolled): iad has no signer`);
  await fleet.addSigner(kept);
  for (let round = 1; round <= 3; round++) {
    let result: CommandResult | undefined;
    await expect.poll(async () => (result = await rotate("iad")), SOON).toMatchObject({ status: 0 });
    await fleet.deliver(result?.stdout ?? "");
    const keyring = readFileSync(join(fleet.authority("iad"), "keyring.json"), "utf8");
    await expect.poll(() => keyFileOf(enrolled, "keyring.json") === keyring, SOON).toBe(true);
  }
  await outputOf(moveStore(fleet, store, "--region", "iad"));
  expect(await storeAt(enrolled)).toBe(store);
});
