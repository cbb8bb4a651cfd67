/** The defaults of a new fleet, and those of a fleet that is rebuilt over existing checkpoints. No agent starts. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openStore } from "@patina/backup";
import { clusterStoreUrl, type KeyRing, manifestKey, newKeyRing, textOfKeyRing } from "@patina/checkpoint";
import { FleetDir, type JoinBundle } from "@patina/provisioning";
import { newBytes, writeSecret } from "@patina/system";
import { type CommandResult, outputOf, runPatina } from "@patina/testkit";
import { afterEach, beforeEach, expect, test } from "vitest";
import { copyNeededKeys } from "../testing/lost-everything.ts";
import { failure } from "../testing/stores.ts";
import { runInShell } from "../testing/workstation.ts";

const CHECKPOINT = "g000001-20270101T093424.316Z-base-46743af8051a2677";

let dir: string;
let url: string;
let fleet: FleetDir;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-new-fleet-"));
  mkdirSync(join(dir, "store"));
  url = `file://${dir}/store`;
  fleet = new FleetDir(join(dir, "fleet"));
});
afterEach(() => rmSync(dir, { recursive: true }));

const patina = async (line: string, ...more: string[]): Promise<CommandResult> =>
  runPatina([...line.split(" "), ...more], { PATINA_FLEET_DIR: fleet.dir });
const init = async (...flags: string[]): Promise<CommandResult> =>
  patina(`fleet init --region iad --standalone --checkpoints ${url}`, ...flags);
const joinHost = async (...flags: string[]): Promise<CommandResult> =>
  patina(`join ${dir}/bundle --no-start --etc ${dir}/etc --data ${dir}/data`, ...flags);

async function add(cluster = "iad", address = "127.0.0.1"): Promise<JoinBundle> {
  await outputOf(patina(`fleet add ${cluster}-1 --region ${cluster} --address ${address} --out ${dir}/bundle`));
  return JSON.parse(readFileSync(join(dir, "bundle"), "utf8")) as JoinBundle;
}

/** Only the name of a checkpoint matters here. */
async function leaveCheckpoint(store: string, ring?: KeyRing): Promise<void> {
  await (await openStore({ store, ring })).putIfAbsent(manifestKey("iad", CHECKPOINT), Buffer.from("{}"));
}

function saveKey(ring: KeyRing): string {
  writeSecret(join(dir, "key.json"), textOfKeyRing(ring));
  return join(dir, "key.json");
}

async function whileUnmounted(work: () => Promise<unknown>): Promise<void> {
  renameSync(join(dir, "store"), join(dir, "away"));
  await work();
  renameSync(join(dir, "away"), join(dir, "store"));
}

test("each cluster gets its own prefix and key, also as the fleet grows", async () => {
  expect((await init()).stderr).toContain(join(fleet.dir, "stores/iad/checkpoint-key.json"));
  const bundles = [await add(), await add("global")];
  await outputOf(patina("region add --region fra"));
  bundles.push(await add("fra", "127.0.0.2"));
  const keys = bundles.map(({ cluster }) => fleet.storeOf(cluster).key);
  for (const [at, bundle] of bundles.entries()) {
    expect(bundle.config).toContain(`store = "${url}/by-cluster/${bundle.cluster}"`);
    expect(keys.filter((key) => JSON.stringify(bundle).includes(key?.names ?? ""))).toEqual([keys[at]]);
    expect(keys[at]?.mode).toBe("encrypted");
  }
  await outputOf(joinHost());

  expect(await patina("fleet init --no-encrypt")).toSatisfy(failure("cannot merge"));
  expect(await patina("fleet init --sign")).toSatisfy(failure("with another key"));
  await outputOf(patina(`fleet init --checkpoints ${url}-2/by-cluster/iad`));
  expect(fleet.storeOf("fra")).toMatchObject({ url: `${url}-2/by-cluster/fra`, key: keys[2] });
});

test("the clusters' stores move together, and keep their keys unless new ones are asked for", async () => {
  await outputOf(patina(`fleet init --region iad --checkpoints ${url}`));
  const { key } = fleet.storeOf("iad");
  await outputOf(patina(`fleet move-store ${url}-2`));
  expect(fleet.storeOf("iad")).toMatchObject({ url: `${url}-2/by-cluster/iad`, key });
  await outputOf(patina(`fleet move-store ${url}-3 --sign`));
  await outputOf(patina("region add --region fra"));
  for (const cluster of ["global", "iad", "fra"])
    expect(fleet.storeOf(cluster)).toMatchObject({ url: `${url}-3/by-cluster/${cluster}`, key: { mode: "signed" } });
});

test("the stores follow the fleet's credentials until set-store overrides them", async () => {
  const bucket = "s3://backups/patina?endpoint=http://127.0.0.1:1";
  const setKey = async (AWS_ACCESS_KEY_ID: string, ...flags: string[]): Promise<string> =>
    outputOf(
      runPatina(["fleet", "init", "--dir", fleet.dir, "--env", "AWS_ACCESS_KEY_ID", ...flags], { AWS_ACCESS_KEY_ID }),
    );
  await setKey("first", "--region", "iad", "fra", "--checkpoints", bucket);
  writeSecret(join(dir, "fra.env"), "AWS_ACCESS_KEY_ID=own\nAWS_SECRET_ACCESS_KEY=own\n");
  await outputOf(patina(`fleet set-store --region fra --credentials ${dir}/fra.env`));
  await setKey("second", "--checkpoints", `${bucket}&create_only=0`);
  const ids = ["global", "iad", "fra"].map((cluster) => fleet.storeOf(cluster).variables?.["AWS_ACCESS_KEY_ID"]);
  expect(ids).toEqual(["second", "second", "own"]);
  expect(fleet.storeOf("fra").url).toMatch(/patina\/by-cluster\/fra\?.*create_only=0/);
});

test("the printed settings bring back each cluster's key, and none is invented", async () => {
  await outputOf(init("--sign"));
  const lost = fleet.storeOf("iad");
  await leaveCheckpoint(clusterStoreUrl(url, "iad"), lost.key);
  const script = await outputOf(patina("fleet settings"));
  copyNeededKeys(script, fleet.dir, dir);
  rmSync(fleet.dir, { recursive: true });

  expect(await init("--no-encrypt")).toSatisfy(failure("has a store for each of iad"));
  expect((await init()).stderr).toContain("iad has checkpoints, and needs their key");
  expect(() => fleet.storeOf("iad")).toThrow("is missing");
  expect(fleet.read().cluster_stores?.mode).toBe("signed");
  await outputOf(runInShell(dir, script, { PATINA_FLEET_DIR: fleet.dir }));
  expect(fleet.storeOf("iad")).toEqual(lost);
  expect(await outputOf(patina(`checkpoint list ${url}`))).toContain(CHECKPOINT);
});

test("a cluster that returns after the others is asked for its key before its first host", async () => {
  const ring = newKeyRing("encrypted", newBytes);
  await leaveCheckpoint(clusterStoreUrl(url, "fra"), ring);
  await outputOf(patina(`fleet init --region iad --checkpoints ${url}`));
  await add();
  await outputOf(patina("region add --region fra"));
  await expect(add("fra", "127.0.0.2")).rejects.toThrow("fra has checkpoints, and needs their key");
  await outputOf(patina(`fleet set-store --region fra --checkpoint-key ${saveKey(ring)}`));
  expect(JSON.stringify(await add("fra", "127.0.0.2"))).toContain(ring.names);
});

test("a key that was generated while the store was out of reach can be corrected", async () => {
  const ring = newKeyRing("encrypted", newBytes);
  await leaveCheckpoint(clusterStoreUrl(url, "iad"), ring);
  await whileUnmounted(async () => {
    await outputOf(init());
    await add();
  });
  const setKey = `fleet set-store --region iad --checkpoint-key ${saveKey(ring)}`;
  expect(await patina(setKey)).toSatisfy(failure("--checkpoint-key FILE --replace"));
  await outputOf(patina(setKey, "--replace"));
  expect(fleet.storeOf("iad").key).toEqual(ring);

  await outputOf(patina(`fleet init --checkpoints ${url}-2 --sign`));
  await outputOf(patina(`fleet init --checkpoints ${url}`));
  expect(fleet.storeOf("iad").key, "the key returns with its store").toEqual(ring);
});

test("a fleet that was first given another fleet's URL gets its defaults back", async () => {
  await leaveCheckpoint(url);
  await outputOf(init());
  await outputOf(patina(`fleet init --checkpoints ${url}-2`));
  expect(await outputOf(patina("fleet settings"))).toMatch(/--encrypt[^]*names project[^]*allow private/);
});

test("a fleet that is rebuilt over a shared store keeps its layout and mode", async () => {
  await leaveCheckpoint(url);
  expect(await init("--encrypt")).toSatisfy(failure("holds plain checkpoints"));
  await outputOf(init());
  expect((await add()).config).toContain(`store = "${url}"\nretention`);
  expect(await outputOf(patina("fleet settings"))).toContain("--no-encrypt");
});

test("a shared store's key is demanded, even if the store appears only after `fleet init`", async () => {
  const ring = newKeyRing("encrypted", newBytes);
  await leaveCheckpoint(url, ring);
  await whileUnmounted(async () => outputOf(init()));
  await expect(add()).rejects.toThrow("fleet init --checkpoint-key FILE");
  await outputOf(patina(`fleet init --checkpoint-key ${saveKey(ring)}`));
  expect(fleet.storeOf("iad")).toMatchObject({ url, key: ring });
});

test("adopting a shared store corrects a fleet that could not see it", async () => {
  await leaveCheckpoint(url);
  await whileUnmounted(async () => outputOf(init()));
  await outputOf(patina(`checkpoint adopt ${url} --region iad --ca ${fleet.authorityDir("iad")}/ca.crt`));
  expect(fleet.storeOf("iad")).toMatchObject({ url, key: undefined });
});

test.each([
  { layout: "shared", flags: [] },
  { layout: "by-cluster", flags: ["--no-encrypt"] },
])(
  "a host refuses to start beside $layout checkpoints that the workstation has never seen",
  async ({ layout, flags }) => {
    if (layout === "shared") await leaveCheckpoint(url);
    else await leaveCheckpoint(clusterStoreUrl(url, "iad"), newKeyRing("encrypted", newBytes));
    await whileUnmounted(async () => {
      await outputOf(init(...flags));
      await add();
    });
    expect(await joinHost()).toSatisfy(failure("would start empty"));
    expect(existsSync(join(dir, "store", layout === "shared" ? "by-cluster" : "v1"))).toBe(false);
  },
);

test("only a new fleet's registrars put the project into Compose names, unless their flags choose", async () => {
  const flagsAfterJoining = async (own: string): Promise<string> => {
    await outputOf(joinHost("--register", own));
    return readFileSync(join(dir, "etc/iad.register.env"), "utf8");
  };
  await outputOf(init("--register", "--docker"));
  expect((await add()).register).toBe("--docker --compose-names project");
  expect(readFileSync(join(fleet.dir, "fleet.json"), "utf8")).toContain('"--docker --compose-names project"');
  expect(await flagsAfterJoining("--docker --internal")).toContain('"--docker --internal --compose-names project"');
  expect(await flagsAfterJoining("--docker --compose-names=service")).not.toContain("project");

  rmSync(fleet.dir, { recursive: true });
  await leaveCheckpoint(url);
  await outputOf(init("--register", "--docker"));
  const { register, config } = await add();
  expect([register, config.includes("--compose-names")]).toEqual(["--docker", false]);
  expect(await outputOf(patina("fleet settings"))).toContain("--compose-names service");
  expect((await patina("fleet init --compose-names project")).stderr).toContain("will rename its Compose apps");
  expect((await add()).register).toBe("--docker --compose-names project");
  await outputOf(patina("fleet init --compose-names service"));
  expect((await add()).register).toBe("--docker");
});

test("only a new fleet restricts its DNS, and always admits its own hosts", async () => {
  const callersIn = ({ files }: JoinBundle): string[] | undefined =>
    files.find(({ path }) => path.endsWith("/dns-callers.txt"))?.text.match(/^[^#\n]+/gm) ?? undefined;
  await outputOf(init());
  expect(callersIn(await add())).toEqual(["127.0.0.1"]);
  await outputOf(patina("fleet init --dns-allow 127.1.0.0/16,::1"));
  expect(callersIn(await add("global", "127.0.0.2"))).toEqual(["127.1.0.0/16", "::1", "127.0.0.1", "127.0.0.2"]);
  expect((await patina("fleet init --dns-allow ::1")).stderr).toContain("no longer has 127.1.0.0/16.");

  rmSync(fleet.dir, { recursive: true });
  await leaveCheckpoint(url);
  await outputOf(init());
  expect(callersIn(await add())).toBeUndefined();
  expect(await outputOf(patina("fleet settings"))).toContain("--dns-allow any");
});
