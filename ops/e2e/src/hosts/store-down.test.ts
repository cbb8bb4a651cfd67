/** No fault of the object store or of its key keeps an agent with data from serving, or a host from joining a region that runs. */
import { once } from "node:events";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type Fleet, type Host, outputOf, until } from "@patina/testkit";
import { beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";
import { expectRows, put } from "../testing/replicas.js";

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

let fleet: Fleet;
let first: Host;
let newcomer: Host;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 1 });
  first = fleet.host("iad-1");
  newcomer = await fleet.install("iad");
  await put(first, ["a"]);
  return async () => fleet.stop();
});

function useS3(host: Host, endpoint: string): void {
  host.configure({ "checkpoint.store": `s3://bucket?region=us-east-1&endpoint=http://${endpoint}` });
  host.env = {
    ...host.env,
    AWS_ACCESS_KEY_ID: "dummy",
    AWS_SECRET_ACCESS_KEY: "dummy",
    AWS_EC2_METADATA_DISABLED: "true",
  };
}

const at = (path: string): string => join(fleet.dir, path);
const isReported = async (): Promise<boolean> =>
  JSON.stringify(await first.readiness()).includes("read the checkpoint store");

async function expectServesAndReports(reason: string): Promise<void> {
  await first.restart();
  expect((await first.client.query("SELECT id FROM machines")).rows).toEqual([["a"]]);
  await until("the agent reports the store", isReported);
  const { status, stdout, stderr } = await fleet.patina("status");
  expect([status, stdout + stderr]).toEqual([7, expect.stringContaining(reason)]);
  expect(first.failures).toEqual([]);
}

test("an agent with data serves while the store accepts connections and never answers", async () => {
  const hung = createServer((socket) => socket.on("error", () => undefined).resume()).listen(0, "127.0.0.1");
  onTestFinished(() => void hung.close());
  await once(hung, "listening");
  useS3(first, `127.0.0.1:${(hung.address() as AddressInfo).port}`);
  await expectServesAndReports("has not answered within");
});

describe("an agent with data serves, and uses its encrypted store again after the repair", () => {
  const record = "sealed/sealing/0000000001.json";
  const takeCheckpoint = async (): Promise<unknown> => first.client.request("/v1/checkpoints", { method: "POST" });

  beforeAll(async () => {
    for (const file of ["key", "other-key"])
      await outputOf(fleet.patina("checkpoint", "keygen", at(file), "--encrypt"));
    await first.restart({ "checkpoint.store": pathToFileURL(at("sealed")).href, "checkpoint.key_file": at("key") });
    await takeCheckpoint();
  });

  test.each([
    ["a missing key file", "key", undefined, "is not a key file"],
    ["another store's key file", "key", "other-key", "opens with key"],
    ["a damaged record of the key", record, "other-key", "is not a record of a wrapped key"],
    ["a deleted record of the key", record, undefined, "neither signed nor encrypted"],
  ])("of %s", async (_name, file, replacement, reason) => {
    await first.stop();
    const intact = readFileSync(at(file));
    if (replacement === undefined) rmSync(at(file));
    else writeFileSync(at(file), readFileSync(at(replacement)));
    await expectServesAndReports(reason);
    writeFileSync(at(file), intact);
    await until("the finding is gone", async () => !(await isReported()));
    await takeCheckpoint();
  });
});

test("a new host that cannot reach the store copies the rows of a running seed", async () => {
  useS3(newcomer, `${newcomer.ip}:1`);
  await newcomer.start();
  await expectRows(fleet, ["a"]);
  expect(newcomer.log()).toContain("cannot read checkpoints");
});
