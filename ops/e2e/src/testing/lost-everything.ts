/** Follows the runbook for a total loss, on a fleet of which only the store, its keys and the printed settings are left. */
import { copyFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EXIT } from "@patina/base";
import { CHECKOUT, type Fleet, outputOf, Runbook, runPatina } from "@patina/testkit";
import { expect } from "vitest";
import { untilConsistent } from "./fleets.ts";
import { expectRows, put } from "./replicas.ts";
import { directoryOf, takeBase } from "./stores.ts";
import { besideDirectory, listPorts, runInShell } from "./workstation.ts";

/** Copies the keys that the comments of `patina fleet settings` name, and returns the copies' paths. */
export function copyNeededKeys(script: string, fleetDir: string, to: string): string[] {
  return [...script.matchAll(/Needs (\S+), a copy of .* (\S+)\.$/gm)].map(([, copy = "", original = ""]) => {
    copyFileSync(join(fleetDir, original), join(to, copy));
    return join(to, copy);
  });
}

/** `fleet` has one router and one worker in `iad`. `savedBy` is the release whose command has printed the settings. */
export async function expectRebuilt(fleet: Fleet, savedBy = CHECKOUT): Promise<void> {
  const [router, worker] = [fleet.host("global-1"), fleet.host("iad-1")];
  await put(worker, ["a"]);
  await untilConsistent(fleet);
  const token = await fleet.token("iad", "read");
  const ids = [await takeBase(router), await takeBase(worker)];
  const patina = besideDirectory(fleet);
  const page = new Runbook("lost-everything", patina);
  const script = await outputOf(runPatina(page.take("patina fleet settings").split(" ").slice(1), fleet.env, savedBy));
  writeFileSync(join(fleet.dir, "fleet-settings.sh"), script);
  const keys = copyNeededKeys(script, directoryOf(fleet), fleet.dir);

  for (const host of fleet.hosts()) await fleet.remove(host, "kill");
  for (const lost of [directoryOf(fleet), join(fleet.dir, "home")]) rmSync(lost, { recursive: true, force: true });
  fleet.upgradeCommand();

  await outputOf(runInShell(fleet.dir, page.take("sh -e"), fleet.env));
  for (const [at, CLUSTER] of ["global", "iad"].entries()) {
    const KEY = keys.find((path) => path.endsWith(`/${CLUSTER}.checkpoint-key.json`)) ?? keys[0] ?? [];
    const steps = new Runbook("lost-everything#Steps", async (...args) =>
      patina(...args.filter((arg) => keys.length > 0 || arg !== "--key-file")),
    );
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
  const members = await fetch(`${api.replace("https", "http")}/v1/members`, {
    headers: { authorization: `Bearer ${token}` },
  });
  expect(members.status).toBe(200);
}
