/** A host gets the secrets of its own cluster's store, and of no other. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { keyFileNameOf, newKeyRing } from "@patina/checkpoint";
import { newBytes } from "@patina/system";
import { afterEach, beforeEach, expect, test } from "vitest";
import { FleetDir } from "./fleet-dir.ts";
import { planSchema } from "./fleet-plan.ts";
import { installJoinBundle } from "./install.ts";
import { type JoinBundle, joinBundleFor } from "./join-bundle.ts";
import { assertSeparateStore } from "./own-stores.ts";
import { prepareSigner } from "./signers.ts";

const [SHARED, OWN] = ["s3://backups/shared", "s3://backups/fra"];
const [sharedKey, ownKey] = [newKeyRing("encrypted", newBytes), newKeyRing("encrypted", newBytes)];
let fleet: FleetDir;

beforeEach(async () => {
  fleet = new FleetDir(mkdtempSync(join(tmpdir(), "patina-own-stores-")));
  await fleet.init(["iad", "fra"], { checkpoints: SHARED, locations: {} });
  fleet.keys.prepare(SHARED, sharedKey);
  fleet.adoptKey(SHARED);
  fleet.writeVariables({ AWS_SECRET_ACCESS_KEY: "shared-secret", AWS_SESSION_TOKEN: "shared-secret", TZ: "UTC" });
  fleet.secretsOf("fra").prepare(OWN, ownKey, { accessKeyId: "fra", secretAccessKey: "own-secret" });
});
afterEach(() => rmSync(fleet.dir, { recursive: true }));

async function signerBundle(cluster: string): Promise<JoinBundle> {
  await prepareSigner(fleet, cluster);
  return joinBundleFor(fleet, fleet.read(), { cluster, name: "a", address: "127.0.0.1", signer: true });
}

test("even a signer's bundle has nothing of another store", async () => {
  fleet.adoptOwnStore("fra", OWN);
  const secrets = { iad: [SHARED, sharedKey.names, "shared-secret"], fra: [OWN, ownKey.names, "own-secret"] };
  for (const [cluster, expected] of Object.entries(secrets)) {
    const bundle = await signerBundle(cluster);
    expect([...secrets.iad, ...secrets.fra].filter((it) => JSON.stringify(bundle).includes(it))).toEqual(expected);
    expect(bundle.variables).toMatchObject({ TZ: "UTC" });
  }
  expect(fleet.storeOf("constructor").url).toBe(SHARED);
});

test("a host loses the shared key when it joins after its cluster's move", async () => {
  const etc = join(fleet.dir, "etc");
  const keysAfterJoining = async (): Promise<string[]> => {
    installJoinBundle(await signerBundle("fra"), { etc, data: etc });
    return readdirSync(join(etc, "tls/fra")).filter((name) => name.startsWith("checkpoint-"));
  };
  expect(await keysAfterJoining()).toEqual([keyFileNameOf(sharedKey)]);
  fleet.adoptOwnStore("fra", OWN);
  expect(await keysAfterJoining()).toEqual([keyFileNameOf(ownKey)]);
});

test("an interrupted change pairs each store with its own secrets", () => {
  fleet.adoptOwnStore("fra", OWN);
  const [url, key] = [`${OWN}-2`, newKeyRing("signed", newBytes)];
  fleet.secretsOf("fra").prepare(url, key, { accessKeyId: "next", secretAccessKey: "next" });
  expect(fleet.storeOf("fra")).toMatchObject({ url: OWN, key: ownKey, variables: { AWS_ACCESS_KEY_ID: "fra" } });
  fleet.write({ ...fleet.read(), own_stores: { fra: url } });
  expect(fleet.storeOf("fra")).toMatchObject({ url, key, variables: { AWS_ACCESS_KEY_ID: "next" } });
});

test("lost secrets stop only their own cluster's bundles", async () => {
  fleet.adoptOwnStore("fra", OWN);
  rmSync(join(fleet.dir, "stores/fra/credentials.json"));
  await expect(signerBundle("fra")).rejects.toMatchObject({ code: "config-invalid" });
  rmSync(fleet.secretsOf("fra").keys.path);
  await expect(signerBundle("fra")).rejects.toMatchObject({ code: "sealing-mismatch" });
  await signerBundle("iad");
});

test("the plan keeps its released form until a cluster has its own store, which outlasts a retirement", async () => {
  const isReleasedForm = (): boolean =>
    planSchema.safeParse(JSON.parse(readFileSync(join(fleet.dir, "fleet.json"), "utf8"))).success;
  expect(isReleasedForm()).toBe(true);
  fleet.adoptOwnStore("fra", OWN);
  fleet.retire("fra");
  await fleet.init(["fra"], { locations: {} });
  expect([isReleasedForm(), fleet.storeOf("fra").url]).toEqual([false, OWN]);
});

test("stores may lie beside each other, but not overlap", () => {
  fleet.adoptOwnStore("fra", OWN);
  for (const cluster of ["iad", undefined]) {
    for (const url of [OWN, `${OWN}/?profile=other`, `${OWN}/inner`, "s3://backups"])
      expect(() => assertSeparateStore(fleet.read(), url, cluster), url).toThrow("overlaps");
    for (const url of [`${OWN}-2`, `${OWN}?endpoint=http://127.0.0.1:1`])
      assertSeparateStore(fleet.read(), url, cluster);
  }
});
