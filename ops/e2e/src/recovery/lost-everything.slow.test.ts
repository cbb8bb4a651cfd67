/** Runs the runbook for a fleet of which only the encrypted store and a copy of its key are left. */
import { copyFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { outputOf, Runbook } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";
import { expectRows, put } from "../testing/replicas.js";
import { directoryOf, takeBase } from "../testing/stores.js";

test("lost-everything", async () => {
  const fleet = await startQuietFleet({ iad: 0 });
  onTestFinished(async () => fleet.stop());
  await outputOf(fleet.patina("fleet", "init", "--region", "iad", "--encrypt"));
  const [router, worker] = [await fleet.add("global"), await fleet.add("iad")];
  await put(worker, ["a"]);
  const token = await fleet.token("iad", "read");
  const ids = [await takeBase(router), await takeBase(worker)];
  const values = {
    STORE: fleet.checkpoints,
    KEY: join(fleet.dir, "kept.json"),
    REGION: "iad",
    FLEET_DIR: directoryOf(fleet),
  };
  copyFileSync(join(values.FLEET_DIR, "checkpoint-key.json"), values.KEY);

  for (const host of fleet.hosts()) await fleet.remove(host, "kill");
  for (const lost of [values.FLEET_DIR, join(fleet.dir, "home")]) rmSync(lost, { recursive: true, force: true });

  const page = new Runbook("lost-everything", fleet.patina);
  const listed = await page.next("checkpoint list", values);
  for (const id of ids) expect(listed).toContain(id);
  await page.next("fleet init", values);
  for (const cluster of ["global", "iad"])
    await page.next("checkpoint adopt", { ...values, CA: join(fleet.authority(cluster), "ca.crt") });
  await page.next("region restore --global", values);
  await page.next("region restore --region", values);
  await fleet.add("global");
  const { api } = await fleet.add("iad");
  await outputOf(fleet.provision("list")); // The hosts' ports are not the usual ones.
  await page.next("verify", values);
  expect(page.left).toEqual([]);
  await expectRows(fleet, ["a"]);
  expect(
    (await fetch(`${api.replace("https", "http")}/v1/members`, { headers: { authorization: `Bearer ${token}` } }))
      .status,
  ).toBe(200);
});
