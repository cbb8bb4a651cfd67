/** Pods outlast their registrar in the lists of a router and a worker of 84c443d, once the agent that holds the lease is upgraded. */
import { buildRelease, hasRelease } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";
import { expectPassing, SOON } from "../testing/workers.js";

const POD = "k8s/east/shop/web/a";

test.skipIf(!hasRelease("84c443d"))(
  "agents of 84c443d keep a silent cluster's pods, and drop them with the others",
  { timeout: 600_000 },
  async () => {
    const fleet = await startQuietFleet({ global: 1, iad: 2 }, {}, { release: buildRelease("84c443d") });
    onTestFinished(async () => fleet.stop());
    const holder = fleet.host("iad-1");
    await holder.upgrade();
    const sql = "INSERT INTO machines (id, app, worker, state, address) VALUES (?, 'web', ?, 'started', '10.0.0.1:80')";
    await holder.client.transact([
      [sql, [POD, ""]],
      [sql, ["machine", "iad-1"]],
    ]);
    // The last renewal, as a registrar of any release sends it.
    await holder.client.request("/v1/registrars/k8s:east", { method: "PUT", body: { failing: {}, problems: [] } });
    await expect
      .poll(async () => (await fleet.patina("status")).stdout, SOON)
      .toContain("cluster east, so they stay as last known");
    await fleet.skip({ seconds: 600 });
    await fleet.untilEqual("iad");
    for (const host of fleet.hosts()) await expectPassing(host, [POD, "machine"]);
    await fleet.skip({ seconds: 301 });
    for (const host of fleet.hosts()) await expectPassing(host, ["machine"]);
  },
);
