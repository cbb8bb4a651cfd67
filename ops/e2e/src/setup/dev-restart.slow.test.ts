/** The fleet of `npm start` over a stop and a second start, and after a worker's removal. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PatinaClient } from "@patina/api";
import { must } from "@patina/base";
import { readFleet } from "@patina/operator";
import { freePorts } from "@patina/security/testing";
import { outputOf, PATINA, runPatina, type Started, startProgram, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";

const WITHIN_MS = 120_000;
const PORTS = 40;
const IAD = ["--region", "iad"];

const dir = mkdtempSync(join(tmpdir(), "patina-dev-"));
const file = join(dir, "fleet.json");
let port: number;
let dev: Started;

const patina = async (...args: readonly string[]) => runPatina(args, { PATINA_FLEET: file });
const prints = async (text: string) =>
  until(
    () => `${text} in ${dev.output()}`,
    () => dev.output().includes(text),
    WITHIN_MS,
  );

async function start(): Promise<void> {
  dev = startProgram(process.execPath, [PATINA, "dev", "--dir", dir, "--base-port", `${port}`, "--machines", "60"]);
  await prints("Ctrl-C stops the fleet");
}

beforeAll(async () => {
  port = await freePorts(PORTS);
  await start();
});
afterAll(async () => {
  await dev.stop("SIGTERM");
  rmSync(dir, { recursive: true });
});

test("deleted rows of the sample stay deleted at the next start", async () => {
  const iad = new PatinaClient(must(readFleet(file).regions["iad"]?.[0], "an agent").api);
  const ids = async () => (await iad.query("SELECT id FROM machines WHERE worker = 'iad-1' ORDER BY id")).rows;
  const [deleted, ...kept] = await ids();
  await iad.transact([["DELETE FROM machines WHERE id = ?", must(deleted, "a row of the sample")]]);

  await dev.stop("SIGINT");
  expect(await dev.ended).toMatchObject({ status: 0, stderr: expect.stringMatching(/stopped\n$/) });

  await start();
  expect(await ids()).toEqual(kept);
});

test("`status` and `verify` no longer miss a removed worker that the fleet's file lists", async () => {
  const control = new PatinaClient(must(readFleet(file).control, "the supervisor"));
  await control.request("/agents/iad-3/stop", { method: "POST" });
  expect((await patina("status")).stdout).toContain("iad-3 does not answer");
  expect((await patina("verify", ...IAD)).status).toBe(4);

  const succeeds =
    (...args: readonly string[]) =>
    async () =>
      (await patina(...args)).status === 0;
  await until("it is removed", succeeds("workers", "remove", "iad-3", ...IAD), WITHIN_MS);
  await until("the fleet is well", succeeds("status"), WITHIN_MS);
  expect(await outputOf(patina("status"))).toMatch(/iad +2 of 2/);
  expect(await outputOf(patina("verify", ...IAD, "--scrub"))).not.toContain("iad-3");
});
