/** What an operator orders between the plan of a rollback and its start. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { API } from "@patina/contract";
import { restoreCluster } from "@patina/restore";
import { fingerprintsOf } from "@patina/security";
import { expect, onTestFinished, test } from "vitest";
import { agentsIn, startQuietFleet } from "../testing/fleets.ts";

test("a token that is revoked during the countdown stays revoked, and the checkpoint stays that of the plan", async () => {
  const fleet = await startQuietFleet({ iad: 1 });
  onTestFinished(async () => fleet.stop());
  const client = fleet.client("iad-1");
  const [, id = ""] = (await fleet.token("iad", "write")).split("_");
  const isListed = async (): Promise<boolean> => (await client.call(API.listTokens)).tokens.some((it) => it.id === id);
  const planned = await client.call(API.createCheckpoint);
  expect(await isListed()).toBe(true);

  let confirmations = 0;
  const authorities = fingerprintsOf(readFileSync(join(fleet.authority("iad"), "ca.crt"), "utf8"));
  const { generation, checkpoint } = await restoreCluster({
    fleet: agentsIn(fleet),
    cluster: "iad",
    from: "latest",
    mode: "rollback",
    reason: "bad data",
    claimant: { authorities, nodes: [] },
    async confirm() {
      confirmations++;
      await client.call(API.revokeToken, { path: { id } });
      await client.transact(["INSERT INTO machines (id, app, state) VALUES ('bad', 'web', 'started')"]);
      await client.call(API.createCheckpoint);
    },
    onProgress: () => undefined,
    say: () => undefined,
  });
  expect([generation, confirmations, await isListed()]).toEqual([2, 1, false]);
  expect([checkpoint, (await client.query("SELECT id FROM machines")).rows]).toEqual([planned.id, []]);
});
