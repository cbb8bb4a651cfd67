/** A command that knows only one address calls the routers by their names. */
import { PATINA } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const SOON = { timeout: 60_000, interval: 500 };

test("a dead router keeps its name until a replacement takes it", async () => {
  const fleet = await startQuietFleet({ global: 2, iad: 1 });
  onTestFinished(async () => fleet.stop());
  const router = fleet.host("global-1");
  const { PATINA_IDENTITY, XDG_CONFIG_HOME } = fleet.env;
  const env = { PATINA_ADDR: router.api, PATINA_IDENTITY, XDG_CONFIG_HOME };
  const patina = async (...args: string[]): Promise<string> =>
    (await router.run([process.execPath, PATINA, ...args], env)).stdout;
  await expect.poll(async () => patina("verify", "--global"), SOON).toMatch(/global-1 +equal[^]*global-2 +equal/);

  await fleet.host("global-2").kill();
  await expect.poll(async () => patina("status"), SOON).toContain("patina workers remove global-2 --global --dry-run");

  await fleet.add("global", { settings: { worker: "global-2" } });
  await expect.poll(async () => patina("status"), SOON).toMatch(/patina workers remove [\da-f]{8} --global --dry-run/);
  expect(await patina("members", "--global")).toMatch(/alive .* global-2\n/);
});
