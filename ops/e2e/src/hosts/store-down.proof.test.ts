/** No fault of the object store or of its key keeps an agent with data from serving, or a host from joining a region that runs. */
import { once } from "node:events";
import { copyFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { type Fleet, type Host, outputOf, until } from "@patina/testkit";
import { beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { expectRows, put } from "../testing/replicas.ts";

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
  const records = (): string[] => readdirSync(at("sealed/sealing")).map((name) => `sealed/sealing/${name}`);
  const takeCheckpoint = async (): Promise<unknown> => first.client.request("/v1/checkpoints", { method: "POST" });

  beforeAll(async () => {
    for (const file of ["key", "other-key"])
      await outputOf(fleet.patina("checkpoint", "keygen", at(file), "--encrypt"));
    await first.restart({ "checkpoint.store": pathToFileURL(at("sealed")).href, "checkpoint.key_file": at("key") });
    await takeCheckpoint();
  });

  test.each([
    ["a missing key file", () => ["key"], undefined, "is not a key file"],
    ["another store's key file", () => ["key"], "other-key", "opens with key"],
    ["all records of the key, which were damaged", records, "other-key", "is not a record of a wrapped key"],
    ["all records of the key, which were deleted", records, undefined, "has no record of its key"],
  ])("of %s", async (_name, files, replacement, reason) => {
    await first.stop();
    const intact = new Map(files().map((file) => [at(file), readFileSync(at(file))]));
    for (const path of intact.keys()) {
      if (replacement === undefined) rmSync(path);
      else writeFileSync(path, readFileSync(at(replacement)));
    }
    await expectServesAndReports(reason);
    for (const [path, bytes] of intact) writeFileSync(path, bytes);
    await until("the finding is gone", async () => !(await isReported()));
    await takeCheckpoint();
  });

  test("of one record of the key, which it makes itself", async () => {
    await first.stop();
    const before = records();
    writeFileSync(at(before.at(-1) ?? ""), "{");
    await first.start();
    await until("the agent has logged a repair", () => first.log().includes("too few intact records of its key"));
    for (const record of before) rmSync(at(record));
    await takeCheckpoint();
  });

  test("of a key file whose key was retired by force", async () => {
    copyFileSync(at("key"), at("rotated"));
    const rotate = ["checkpoint", "rotate-key", pathToFileURL(at("sealed")).href, "--key-file", at("rotated")];
    await outputOf(fleet.patina(...rotate));
    expect(await fleet.patina(...rotate, "--retire")).toMatchObject({
      stderr: expect.stringContaining("iad-1: has only"),
    });
    await takeCheckpoint();
    await outputOf(fleet.patina(...rotate, "--retire", "--force"));
    await first.client.request("/v1/checkpoint-probes", { method: "POST" });
    const isFaulty = async (): Promise<boolean> => JSON.stringify(await first.readiness()).includes("opens with key");
    await until("the running agent reports its key", isFaulty);
    copyFileSync(at("rotated"), at("key"));
    await until("the finding is gone", async () => !(await isFaulty()));
    await outputOf(fleet.patina(...rotate, "--retire"));
    await takeCheckpoint();
  });
});

test("a new host that cannot reach the store copies the rows of a running seed", async () => {
  useS3(newcomer, `${newcomer.ip}:1`);
  await newcomer.start();
  await expectRows(fleet, ["a"]);
  expect(newcomer.log()).toContain("cannot read checkpoints");
});
