/** A restore needs neither a quick operator nor a command that survives. */
import { mkdirSync, readdirSync } from "node:fs";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { Fleet, Observer, outputOf, PATINA, runPatina } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { expectRows, generationAt, untilCheckpointed } from "../testing/restores.js";

let fleet: Fleet;
beforeAll(async () => {
  fleet = await Fleet.start({ hosts: { global: 1, iad: 2 } });
});
afterAll(async () => fleet.stop());

const RESTORE = ["region", "restore", "iad", "--from", "latest", "--replace"];

/** Sends SIGKILL as soon as the command announces this step. */
async function killAt(step: string, env: NodeJS.ProcessEnv): Promise<void> {
  const child = spawn(process.execPath, [PATINA, ...RESTORE], { env: { ...process.env, ...env } });
  let said = "";
  child.stderr.on("data", (text) => (said += String(text)).includes(step) && child.kill("SIGKILL"));
  const [, signal] = (await once(child, "exit")) as [unknown, string | null];
  expect(signal, said).toBe("SIGKILL");
}

test("a restore that is killed at each step is finished by the same command, in one generation", async () => {
  const first = fleet.host("iad-1");
  await untilCheckpointed(first);
  const env = { ...fleet.env, TMPDIR: join(fleet.dir, "tmp") };
  mkdirSync(env.TMPDIR);
  for (const step of ["asking the agents", "building and checking", '"phase":"prepare"']) await killAt(step, env);
  expect(await generationAt(first)).toBe(1);
  await expectRows(fleet, "iad");
  for (const step of [
    "storing it",
    "opening generation",
    "telling the agents",
    "is restarting",
    "waiting for the routers",
  ])
    await killAt(step, env);
  await fleet.machines.spread("web", 2, fleet.workers); // A second restore would take these back.
  expect(await outputOf(runPatina(RESTORE, env))).toContain("already in generation 2");
  await expectRows(fleet, "iad");
  expect(readdirSync(env.TMPDIR).filter((name) => name.startsWith("patina-restore"))).toEqual([]);
});

// An S3 server keeps the real time, so only a store in a directory can grow old.
test.each([{ seconds: 60 }, { hours: 7 * 24 }])(
  "hosts that boot on empty disks after %o have all rows",
  async (later) => {
    await fleet.machines.spread("web", 4, fleet.workers);
    await fleet.machines.stop(fleet.machines.running().slice(0, 2));
    await fleet.untilEqual("iad");
    await untilCheckpointed(fleet.host("iad-1"));
    await fleet.loseDisks("iad");
    await fleet.skip(later);
    await fleet.startAgents("iad");
    await expectRows(fleet, "iad");
    expect(await (await Observer.start(fleet)).stop()).toMatchObject({ dead: 0, missing: 0 });
  },
);
