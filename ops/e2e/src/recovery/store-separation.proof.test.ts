/** `patina checkpoint doctor` finds out, on real servers, whether one cluster's access key opens another's store. */
import { mkdtempSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { needs } from "@patina/base/testing";
import { type Examination, openObjectStore } from "@patina/checkpoint";
import { startGarageServer } from "@patina/checkpoint/testing";
import { manualBlocks, outputOf, runPatina } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { BUCKET, MinioBucket, variablesOf } from "../testing/minio-bucket.ts";

type Variables = Record<string, string>;
interface Store {
  readonly url: string;
  readonly keys: Variables;
}

const ALLOWED = expect.stringMatching(/^advice: .*listing and reading are allowed/) as string;
const DENIED = expect.stringMatching(/^good: .*listing and reading are denied/) as string;
const UNSAVED = expect.stringMatching(/^advice: .*unknown \(no saved access key/) as string;

/** Creates a fleet directory in which iad uses the shared store, and fra has its own. Empty `keys` stand for a role. */
async function fleetWith(parent: string, shared: Store, own: Store): Promise<string> {
  const dir = mkdtempSync(join(parent, "fleet-"));
  const saved = Object.keys(shared.keys).flatMap((name) => ["--env", name]);
  const regions = ["--region", "iad", "--region", "fra"];
  await outputOf(
    runPatina(
      ["fleet", "init", ...regions, "--checkpoints", shared.url, "--no-encrypt", ...saved, "--dir", dir],
      shared.keys,
    ),
  );
  const lines = Object.entries(own.keys).map((pair) => `${pair.join("=")}\n`);
  writeFileSync(join(dir, "fra.env"), lines.join(""));
  const credentials = lines.length === 0 ? ["--no-credentials"] : ["--credentials", join(dir, "fra.env")];
  await outputOf(runPatina(["fleet", "set-store", own.url, "--region", "fra", ...credentials, "--dir", dir]));
  return dir;
}

/** Returns the verdicts on access to and from other stores, and throws unless the exit status is 0. */
async function accessOf(dir: string, region: string, shell: Variables = {}): Promise<string[]> {
  const args = ["checkpoint", "doctor", "--region", region, "--fleet", dir, "-o", "json"];
  const { probes } = JSON.parse(await outputOf(runPatina(args, shell))) as Examination;
  return probes.filter(({ question }) => question.startsWith("access")).map((it) => `${it.verdict}: ${it.found}`);
}

describe("MinIO", needs("minio", "mcli"), () => {
  let bucket: MinioBucket;
  const store = (prefix: string, user?: string): Store => ({
    url: bucket.url(prefix),
    keys: user === undefined ? {} : variablesOf(user),
  });
  const fleetOf = async (sharedUser: string | undefined, ownUser: string | undefined): Promise<string> =>
    fleetWith(bucket.server.dir, store("shared", sharedUser), store("fra", ownUser));

  beforeAll(async () => {
    bucket = await MinioBucket.start();
    for (const name of ["shared", "fra"]) {
      await bucket.addUser(name, name);
      await bucket.open(name, name).putIfAbsent("v1/iad/object", Buffer.from("data"));
    }
    await bucket.addUser("wide", "fra");
    await bucket.server.mc(["admin", "policy", "attach", "minio", "readwrite", "--user", "wide"]);
  });
  afterAll(async () => bucket.server.stop());

  test("the printed policies separate two prefixes, whatever the shell's key may do", async () => {
    const dir = await fleetOf("shared", "fra");
    for (const region of ["fra", "iad"])
      expect(await accessOf(dir, region, variablesOf("wide"))).toEqual([DENIED, DENIED]);
  });

  test("a cluster's unconfined key is reported from both sides, and changes nothing in the other store", async () => {
    const dir = await fleetOf("shared", "wide");
    const versions = async (): Promise<string> =>
      bucket.server.mc(["ls", "--recursive", "--versions", `${BUCKET}/shared`]);
    const before = await versions();
    const printed = await outputOf(runPatina(["checkpoint", "doctor", "--region", "fra", "--fleet", dir]));
    const shown = must(manualBlocks("operate/backups#A store for each cluster", "text")[0], "the manual's output");
    for (const line of shown.trim().split("\n")) expect(printed).toContain(line.replace("…", ""));
    expect(await versions()).toBe(before);
    expect(await accessOf(dir, "iad", variablesOf("shared"))).toEqual([DENIED, ALLOWED]);
  });

  test("the shared store's unconfined key is reported", async () => {
    expect(await accessOf(await fleetOf("wide", "fra"), "fra")).toEqual([DENIED, ALLOWED]);
  });

  test("a key that may read but not list is reported", async () => {
    await bucket.addUser("reader", "fra");
    await bucket.server.mc(["admin", "policy", "attach", "minio", "readonly", "--user", "reader"]);
    const [to] = await accessOf(await fleetOf("shared", "reader"), "fra");
    expect(to).toMatch(/^advice: .*listing is denied, and reading is allowed/);
  });

  test("the shell's key is never tested", async () => {
    const shell = variablesOf("wide");
    expect(await accessOf(await fleetOf(undefined, undefined), "fra", shell)).toEqual([UNSAVED, UNSAVED]);
    const preferShell = { ...shell, PATINA_STORE_CREDENTIALS: "shell" };
    expect(await accessOf(await fleetOf("shared", "fra"), "fra", preferShell)).toEqual([UNSAVED, UNSAVED]);
  });

  test("a disabled key and a damaged file prove nothing, and do not fail the command", async () => {
    await bucket.addUser("former", "shared");
    await bucket.disable("former");
    const dir = await fleetOf("former", "fra");
    expect((await accessOf(dir, "fra"))[1]).toMatch(/^advice: .*unknown \(the saved key cannot list its own store/);
    writeFileSync(join(dir, "environment.json"), "[]");
    expect((await accessOf(dir, "fra"))[1]).toMatch(/^advice: unknown .*environment.json/);
  });

  test("no key follows an endpoint that only a variable names", async () => {
    const withoutEndpoint = (name: string): Store => ({
      url: `s3://backups/${name}?region=us-east-1&path_style=1`,
      keys: variablesOf(name),
    });
    const dir = await fleetWith(bucket.server.dir, withoutEndpoint("shared"), withoutEndpoint("fra"));
    const [to] = await accessOf(dir, "fra", { AWS_ENDPOINT_URL: bucket.server.endpoint });
    expect(to).toMatch(/^advice: unknown \(AWS_ENDPOINT_URL/);
  });

  test("a fleet with one store has nothing to compare", async () => {
    const dir = mkdtempSync(join(bucket.server.dir, "fleet-"));
    await outputOf(
      runPatina([
        "fleet",
        "init",
        "--region",
        "iad",
        "--checkpoints",
        bucket.url("shared"),
        "--no-encrypt",
        "--dir",
        dir,
      ]),
    );
    expect(await accessOf(dir, "iad", variablesOf("shared"))).toEqual([]);
  });
});

test("on Garage, a bucket separates two clusters, and a prefix does not", needs("garage"), async () => {
  const { garage, endpoint, dir, stop } = await startGarageServer();
  onTestFinished(stop);
  let keys = 0;
  async function store(bucket: string, prefix: string): Promise<Store> {
    const [id, secret] = [`GK${String(++keys).repeat(24)}`, "a".repeat(64)];
    await garage("key", "import", "--yes", "-n", id, id, secret);
    await garage("bucket", "allow", "--read", "--write", bucket, "--key", id);
    const url = `s3://${bucket}/${prefix}?endpoint=${endpoint}&region=garage&create_only=0`;
    const objects = openObjectStore(url, { credentials: { accessKeyId: id, secretAccessKey: secret } });
    await objects.putIfAbsent("v1/iad/object", Buffer.from("data"));
    return { url, keys: { AWS_ACCESS_KEY_ID: id, AWS_SECRET_ACCESS_KEY: secret } };
  }
  for (const bucket of ["first", "second"]) await garage("bucket", "create", bucket);
  const shared = await store("first", "patina");
  expect(await accessOf(await fleetWith(dir, shared, await store("first", "fra")), "fra")).toEqual([ALLOWED, ALLOWED]);
  const separate = await fleetWith(dir, shared, await store("second", "fra"));
  expect(await accessOf(separate, "fra")).toEqual([DENIED, DENIED]);

  await garage("key", "delete", "--yes", must(shared.keys["AWS_ACCESS_KEY_ID"], "the key's id"));
  expect((await accessOf(separate, "fra"))[1]).toMatch(/^advice: .*unknown \(the saved key cannot list its own store/);
});
