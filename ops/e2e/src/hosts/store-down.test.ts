/** An outage of the object store must not keep hosts from joining a region that runs. */
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";
import { expectRows, put } from "../testing/replicas.js";

test("a new host that cannot reach the store copies the rows of a running seed", async () => {
  const fleet = await startQuietFleet({ iad: 1 });
  onTestFinished(async () => fleet.stop());
  await put(fleet.host("iad-1"), ["a"]);
  const host = await fleet.install("iad");
  host.configure({ "checkpoint.store": `s3://bucket?region=us-east-1&endpoint=http://${host.ip}:1` });
  host.env = {
    ...host.env,
    AWS_ACCESS_KEY_ID: "dummy",
    AWS_SECRET_ACCESS_KEY: "dummy",
    AWS_EC2_METADATA_DISABLED: "true",
  };
  await host.start();
  await expectRows(fleet, ["a"]);
  expect(host.log()).toContain("cannot read checkpoints");
}, 120_000);
