/** A blocked agent rejoins its region without a restart, if the restore that it awaits is lost with the other hosts. */
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { API } from "@patina/contract";
import { Fleet, type Host, outputOf, succeeds, THREE_HOSTS, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { generationAt, hideCertificates } from "../testing/restores.ts";

const SOON = { timeout: 90_000, interval: 250 };
let fleet: Fleet;

beforeAll(async () => {
  fleet = await Fleet.start(THREE_HOSTS);
});
afterAll(async () => fleet.stop());

async function deploy({ client }: Host, id: string): Promise<void> {
  const insert = `INSERT INTO machines (id, app, state, address) VALUES ('${id}', 'shop', 'started', '10.0.0.1:80')`;
  const write = async (): Promise<boolean> =>
    succeeds(client.transact(["DELETE FROM machines WHERE app = 'shop'", insert]));
  await until(`${id} is deployed`, write, SOON.timeout);
}

async function expectListed(host: Host, id: string): Promise<void> {
  const listed = async (): Promise<unknown> => (await host.fetch("/v1/apps/shop/endpoints")).json();
  await expect.poll(listed, SOON).toMatchObject({ endpoints: [{ id }] });
}

async function findingsAt({ client }: Host): Promise<string[]> {
  return (await client.call(API.getReadiness)).findings?.map(({ name }) => name) ?? [];
}

test("it abandons the restore, and follows the next one with the same number", async () => {
  const [first, second, blocked] = [fleet.host("iad-1"), fleet.host("iad-2"), fleet.host("iad-3")];
  const rollBack = async (to: string) => fleet.patina("region", "rollback", "--region", "iad", "--to", to, "--force");
  await deploy(first, "restored");
  const { id } = await first.client.call(API.createCheckpoint);
  await deploy(first, "reverted");
  await expectListed(blocked, "reverted");
  const { pid } = blocked;
  const repair = hideCertificates(blocked);
  await rollBack(id);
  await expectListed(blocked, "restored");
  expect(await findingsAt(blocked)).toContain("blocked-restore");

  await Promise.all([first.loseDisk(), second.loseDisk()]);
  const store = join(fleet.dir, "checkpoints/v1/iad");
  for (const name of readdirSync(store)) rmSync(join(store, name), { recursive: true });
  for (const host of [first, second]) host.launch();
  await until("it has started", async () => succeeds(generationAt(first)), SOON.timeout);
  await expectListed(first, "reverted"); // The new agents copy the only data that is left.
  await deploy(first, "recreated");
  await expectListed(blocked, "recreated");
  await expect.poll(async () => findingsAt(blocked), SOON).not.toContain("blocked-restore");
  await until(
    "it accepts writes",
    async () => succeeds(blocked.client.transact(["DELETE FROM machines"])),
    SOON.timeout,
  );
  await fleet.untilEqual("iad");
  expect([blocked.pid, await generationAt(blocked)]).toEqual([pid, 1]);

  repair();
  await outputOf(rollBack((await first.client.call(API.createCheckpoint)).id));
  expect(await generationAt(blocked)).toBe(2);
}, 420_000);
