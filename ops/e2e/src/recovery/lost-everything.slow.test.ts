/** Runs the runbook for a fleet of which only the encrypted store, its key and the printed settings are left. */
import { copyFileSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { EXIT } from "@patina/base";
import { outputOf, Runbook } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet, untilConsistent } from "../testing/fleets.ts";
import { expectRows, put } from "../testing/replicas.ts";
import { directoryOf, takeBase } from "../testing/stores.ts";
import { besideDirectory, listPorts, runInShell } from "../testing/workstation.ts";

test("lost-everything", async () => {
  const fleet = await startQuietFleet({ iad: 0 });
  onTestFinished(async () => fleet.stop());
  await outputOf(fleet.patina("fleet", "init", "--region", "iad", "--encrypt"));
  const [router, worker] = [await fleet.add("global"), await fleet.add("iad")];
  await put(worker, ["a"]);
  await untilConsistent(fleet);
  const token = await fleet.token("iad", "read");
  const ids = [await takeBase(router), await takeBase(worker)];
  const KEY = join(fleet.dir, "checkpoint-key.json");
  copyFileSync(join(directoryOf(fleet), "checkpoint-key.json"), KEY);
  const patina = besideDirectory(fleet);
  const page = new Runbook("lost-everything", patina);
  await outputOf(runInShell(fleet.dir, `${page.take("patina fleet settings")} >fleet-settings.sh`, fleet.env));

  for (const host of fleet.hosts()) await fleet.remove(host, "kill");
  for (const lost of [directoryOf(fleet), join(fleet.dir, "home")]) rmSync(lost, { recursive: true, force: true });

  await outputOf(runInShell(fleet.dir, page.take("sh -e"), fleet.env));
  for (const [at, CLUSTER] of ["global", "iad"].entries()) {
    const steps = new Runbook("lost-everything#Steps", patina);
    const values = { CLUSTER, KEY, STORE: fleet.checkpoints, CA: join(fleet.authority(CLUSTER), "ca.crt") };
    steps.take("sh -e");
    expect(await steps.next("checkpoint list", values)).toContain(ids[at]);
    for (const command of ["checkpoint adopt", "region restore"]) await steps.next(command, values);
  }
  const { api, config } = await fleet.add("iad");
  expect(readFileSync(config, "utf8")).toContain('retention = "none"');
  await fleet.add("global");
  await listPorts(fleet);
  expect(await patina("verify", "--within", "0")).toMatchObject({
    status: EXIT.findings,
    stdout: expect.stringMatching(/exactly what[^]*iad-2 of iad knows no router[^]*fleet renew/),
  });
  await fleet.renew();
  page.skipTo("patina verify");
  await page.next("verify");
  await expectRows(fleet, ["a"]);
  expect(
    (await fetch(`${api.replace("https", "http")}/v1/members`, { headers: { authorization: `Bearer ${token}` } }))
      .status,
  ).toBe(200);
});
