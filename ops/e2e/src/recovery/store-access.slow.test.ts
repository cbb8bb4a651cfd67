/** Running agents whose keys are in a file, on hosts that name a proxy which is not used. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ImitatedProvider } from "@patina/checkpoint/testing";
import { API } from "@patina/contract";
import { outputOf, patinaIn, until } from "@patina/testkit";
import { expect, onTestFinished, test, vi } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { takeBase } from "../testing/stores.ts";

test("an ignored proxy only warns, and replaced keys need no restart", async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-store-access-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const habits = { keyId: "" };
  const replaceKeys = (id: string): void => {
    writeFileSync(join(dir, "keys"), `[backup]\naws_access_key_id = ${id}\naws_secret_access_key = secret\n`);
    habits.keyId = id;
  };
  replaceKeys("old");
  const provider = await ImitatedProvider.start(habits);
  onTestFinished(() => provider.stop());
  for (const name of Object.keys(process.env)) if (/^AWS_|_proxy$/i.test(name)) vi.stubEnv(name, undefined);
  vi.stubEnv("AWS_EC2_METADATA_DISABLED", "true");
  vi.stubEnv("AWS_SHARED_CREDENTIALS_FILE", join(dir, "keys"));
  vi.stubEnv("ALL_PROXY", "socks5://127.0.0.1:9");
  onTestFinished(() => void vi.unstubAllEnvs());
  // This address leads to this computer too, but does not count as loopback, which needs no proxy.
  const checkpoints = `${provider.url.replace("127.0.0.1", "0.0.0.0")}&profile=backup`;
  const fleet = await startQuietFleet({ global: 1, iad: 1 }, {}, { checkpoints, network: "bare" });
  onTestFinished(async () => fleet.stop());
  const host = fleet.host("iad-1");

  const WARNING = "ALL_PROXY is ignored";
  await until("the agent warns", async () => JSON.stringify(await host.readiness()).includes(WARNING));
  await takeBase(host);
  expect(await fleet.patina("status")).toMatchObject({ status: 0, stdout: expect.stringContaining(WARNING) as string });
  expect(await outputOf(fleet.patina("checkpoint", "doctor", checkpoints))).toContain(WARNING);
  expect(
    await outputOf(host.run([process.execPath, patinaIn(fleet.installed), "config", "check", host.config])),
  ).toContain(WARNING);

  replaceKeys("new");
  const id = await takeBase(host);
  expect(await host.client.call(API.listCheckpoints)).toMatchObject({
    checkpoints: expect.arrayContaining([expect.objectContaining({ id })]) as unknown,
  });
  expect(host.failures).toEqual([]);
});
