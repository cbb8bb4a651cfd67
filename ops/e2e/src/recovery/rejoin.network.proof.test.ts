/** A region and its router find each other again, and `patina verify` fails for as long as either cannot reach the other. */
import { EXIT } from "@patina/base";
import { type Fleet, needsRealNetwork, outputOf } from "@patina/testkit";
import { beforeAll, describe, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { takeBase } from "../testing/stores.ts";
import { besideDirectory } from "../testing/workstation.ts";

const SOON = { timeout: 60_000, interval: 2000 };

let fleet: Fleet;
const patina: Fleet["patina"] = async (...args) => besideDirectory(fleet)(...args);

describe("a region and its router", needsRealNetwork(), () => {
  beforeAll(async () => {
    fleet = await startQuietFleet({ global: 1, iad: 1 }, {}, { network: "real" });
    return async () => fleet.stop();
  });

  test.each([
    { from: "global", to: "iad", text: /global-1 cannot reach iad/ },
    { from: "iad", to: "global", text: /no heartbeats from iad[^]*iad-1 of iad cannot reach any router/ },
  ])("verify fails while $from cannot call $to", async ({ from, to, text }) => {
    // A worker links to a router only once it has been asked for an app.
    await fleet.client("iad-1").request("/v1/apps/shop/endpoints", { accept: [404, 503] });
    fleet.drop(fleet.hosts(from), { to: fleet.hosts(to), oneWay: true, protocol: "tcp", toPort: 8080 });
    await expect
      .poll(async () => patina("verify", "--within", "0"), SOON)
      .toMatchObject({ status: EXIT.findings, stdout: expect.stringMatching(text) });
    await fleet.heal();
    await outputOf(patina("verify", "--within", "60"));
  });

  test("a router introduces itself to the new host of a region that is in its index", async () => {
    const [lost, router] = [fleet.host("iad-1"), fleet.host("global-1")];
    await takeBase(lost);
    await fleet.remove(lost, "kill");
    await outputOf(patina("region", "restore", "--region", "iad", "--from", "latest", "--replace"));
    const worker = await fleet.add("iad", { settings: { "global.apis": [lost.api] } });
    await router.restart({ "borders.existing_regions": { iad: [worker.api] } });
    expect(await patina("verify", "--within", "60")).toMatchObject({ status: 0 });
  });
});
