/** What running agents keep through a rollback: late administrative changes, their history, and the reverted rows. */
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { API } from "@patina/contract";
import { type Fleet, outputOf, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { expectFinding, generationAt } from "../testing/restores.ts";
import { checkpointOf } from "../testing/undoing.ts";

const SOON = { timeout: 120_000, interval: 250 };
let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2 });
});
afterAll(async () => fleet.stop());

const rollBack = async (id: string): Promise<string> =>
  outputOf(fleet.patina("region", "rollback", "--region", "iad", "--to", id, "--yes"));

test("every token that was created or revoked during a rollback stays so, and the history shows the reversal", async () => {
  const [first, second] = [fleet.host("iad-1"), fleet.host("iad-2")];
  await first.client.transact([
    "INSERT INTO machines (id, app, state, address) VALUES ('m', 'shop', 'started', 'a:1')",
  ]);
  const checkpoint = await checkpointOf(fleet);
  await first.client.transact(["DELETE FROM machines"]);
  const changes = async (): Promise<string[]> =>
    (await second.client.history("shop", {})).changes.map(({ change }) => change);
  await expect.poll(changes, SOON).toEqual(["removed", "started"]);

  const [kept, revoked] = [new Set<string>(), new Set<string>()];
  const rollback = rollBack(checkpoint);
  await until(
    "the agent has switched",
    async () => {
      const body = { right: "read", expires_in_seconds: 3600 } as const;
      const [oldest] = kept;
      try {
        kept.add((await second.client.call(API.createToken, { body })).id);
        if (oldest !== undefined && kept.size > 10 && kept.delete(oldest)) {
          await second.client.call(API.revokeToken, { path: { id: oldest } });
          revoked.add(oldest);
        }
        return (await generationAt(second)) === 2;
      } catch {
        return false; // A refused request promises nothing.
      }
    },
    SOON.timeout,
  );
  await rollback;
  await fleet.untilEqual("iad");
  expect(second.log()).toContain("carrying over late changes");
  const ids = (await first.client.call(API.listTokens)).tokens.map(({ id }) => id);
  expect([kept.difference(new Set(ids)), revoked.intersection(new Set(ids))]).toEqual([new Set(), new Set()]);
  await expect.poll(changes, SOON).toEqual(["started", "removed", "started"]);
});

test("an agent that cannot save the reverted rows says so, and saves them after the repair", async () => {
  const host = fleet.host("iad-2");
  const checkpoint = await checkpointOf(fleet);
  await host.client.transact(["INSERT INTO machines (id, app) VALUES ('bad', 'shop')"]);
  mkdirSync(join(host.nodeDir, "salvage.ndjson.part"));
  await rollBack(checkpoint);
  const list = ["salvage", "list", "--region", "iad", "--rollback", "3", "--agent", "iad-2"];
  expect(await fleet.patina(...list)).toMatchObject({
    status: 4,
    stderr: expect.stringContaining("iad-2 cannot save the rows of rollback 3"),
  });
  await expectFinding(host, "unsaved-rows.json");

  await host.kill();
  rmSync(`${host.nodeDir}.replaced-by-generation-3/salvage.ndjson.part`, { recursive: true });
  await host.restart();
  await expect.poll(async () => host.client.call(API.listUnsavedRows), SOON).toEqual({ unsaved: [] });
  expect(await outputOf(fleet.patina(...list))).toContain("machines");
});
