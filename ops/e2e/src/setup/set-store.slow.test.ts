/** `patina fleet set-store` changes a cluster's store only if that loses no checkpoint and shares no secret. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FleetDir } from "@patina/provisioning";
import { type CommandResult, outputOf, runPatina } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { failure } from "../testing/stores.ts";

const fleet = new FleetDir(mkdtempSync(join(tmpdir(), "patina-set-store-")));
const url = (prefix: string): string => `s3://backups/${prefix}?endpoint=http://127.0.0.1:1`;
const newStore = (): string => `file://${mkdtempSync(join(fleet.dir, "store-"))}`;
const run = async (...args: string[]): Promise<CommandResult> => runPatina(["fleet", ...args, "--dir", fleet.dir]);
const setStore = async (...args: string[]): Promise<CommandResult> => run("set-store", "--region", "fra", ...args);

function credentials(secret: string): string[] {
  const file = join(fleet.dir, `key-${secret}.env`);
  writeFileSync(file, `export AWS_ACCESS_KEY_ID=fra\nAWS_SECRET_ACCESS_KEY='${secret}'\n`);
  return ["--credentials", file];
}

beforeAll(async () => {
  await outputOf(run("init", "--region", "fra", "--checkpoints", url("shared"), "--no-encrypt"));
  await outputOf(run("init", "--encrypt"));
  fleet.writeVariables({ AWS_ACCESS_KEY_ID: "shared" });
});
afterAll(() => rmSync(fleet.dir, { recursive: true }));

test.each([
  ["needs its own credentials", [url("fra")]],
  ["does not hold a complete access key", [url("fra"), ...credentials("")]],
  ["would not use the credentials", [`${url("fra")}&profile=fra`, ...credentials("first")]],
  ["already belongs to another store", [url("fra"), "--checkpoint-key", fleet.keys.path]],
])("the error '%s' changes nothing", async (words, args) => {
  expect(await setStore(...args)).toSatisfy(failure(words));
  expect(fleet.storeOf("fra").url).toBe(url("shared"));
});

test("a move to a role is refused while the agents have an access key", async () => {
  expect(await run("move-store", url("fra"), "--region", "fra", "--no-credentials")).toSatisfy(
    failure("temporary key"),
  );
  expect(fleet.secretsOf("fra").findKey(url("fra"))).toBeUndefined();
});

test("a cluster with hosts gets new credentials, but keeps its key and store", async () => {
  await outputOf(setStore(url("fra"), ...credentials("first")));
  const { key } = fleet.storeOf("fra");
  expect(key?.mode).toBe("encrypted");
  fleet.write({ ...fleet.read(), machines: [{ cluster: "fra", name: "a", address: "127.0.0.1" }] });
  await outputOf(setStore(...credentials("second")));
  expect(await setStore("--sign")).toSatisfy(failure("with another key"));
  expect(await setStore(url("next"))).toSatisfy(failure("add --replace"));
  expect(await run("init", "--checkpoints", url("fra"))).toSatisfy(failure("overlaps"));
  expect(await run("move-store", url("next"), "--region", "fra", "--no-credentials")).toSatisfy(
    failure("temporary key"),
  );
  await outputOf(setStore(url("next"), "--replace"));
  expect(fleet.storeOf("fra")).toMatchObject({ url: url("next"), key, variables: { AWS_SECRET_ACCESS_KEY: "second" } });
});

test("doctor tests every store unless one is selected", async () => {
  const dir = join(fleet.dir, "two-stores");
  const [shared, own] = [newStore(), newStore()];
  await outputOf(
    runPatina(["fleet", "init", "--region", "fra", "--checkpoints", shared, "--no-encrypt", "--dir", dir]),
  );
  await outputOf(runPatina(["fleet", "set-store", own, "--global", "--dir", dir]));
  const examined = await outputOf(runPatina(["checkpoint", "doctor", "--fleet", dir]));
  for (const store of [shared, own]) expect(examined).toContain(`${store} is fully usable`);
});

test("the shared store is forgotten when its last cluster leaves", async () => {
  const dir = new FleetDir(join(fleet.dir, "emptied"));
  const move = async (...flags: string[]): Promise<CommandResult> =>
    runPatina(["fleet", "move-store", newStore(), ...flags, "--dir", dir.dir]);
  await dir.init(["fra"], { checkpoints: newStore(), locations: {} });
  expect((await move("--global")).stderr).toContain("replace that store's credentials");
  expect(await move("--global")).toMatchObject({
    status: 0,
    stderr: expect.not.stringContaining("replace that store's"),
  });
  expect((await move("--region", "fra")).stderr).toMatch(/no longer has a shared store[^]*fra.env.*launch template/);
  expect(await move()).toSatisfy(failure("no cluster uses a shared store"));

  await dir.init(["syd"], { locations: {} });
  const listed = await runPatina(["checkpoint", "list", "--fleet", dir.dir]);
  expect(listed).toMatchObject({ status: 0, stderr: expect.stringContaining("syd is left out") });
});
