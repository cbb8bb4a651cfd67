/** Checkpoint commands with a real S3 server: what works, and the exit status of each failure. */
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { openObjectStore } from "@patina/checkpoint";
import { needs } from "@patina/base/testing";
import {
  CEPH_PROGRAMS,
  type CephServer,
  type FaultProxy,
  startCephServer,
  startFaultProxy,
} from "@patina/checkpoint/testing";
import { type CommandResult, type Fleet, runPatina } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const dir = mkdtempSync(join(tmpdir(), "patina-object-store-"));
afterAll(() => rmSync(dir, { recursive: true }));

test("a key file is readable by its owner only, is never overwritten, and keeps the old key until it is retired", async () => {
  const file = join(dir, "key.json");
  const url = `file://${dir}/rotated`;
  const ids = (): string[] =>
    (JSON.parse(readFileSync(file, "utf8")) as { keys: { id: string }[] }).keys.map(({ id }) => id);
  expect((await runPatina(["checkpoint", "keygen", file, "--encrypt"])).status).toBe(0);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  expect((await runPatina(["checkpoint", "keygen", file])).status).toBe(2);
  const [first] = ids();
  expect((await runPatina(["checkpoint", "rotate-key", url, "--key-file", file])).status).toBe(0);
  const [second, ...older] = ids();
  expect(older).toEqual([first]);
  expect((await runPatina(["checkpoint", "rotate-key", url, "--key-file", file, "--retire"])).status).toBe(0);
  expect(ids()).toEqual([second]);
});

test("the doctor accepts a directory as a store", async () => {
  const { status, stdout } = await runPatina(["checkpoint", "doctor", `file://${dir}/doctor`, "-o", "json"]);
  expect(status).toBe(0);
  expect(JSON.parse(stdout)).toMatchObject({ level: "create-only" });
});

describe("S3", needs(...CEPH_PROGRAMS), () => {
  let ceph: CephServer;
  let proxy: FaultProxy;
  beforeAll(async () => {
    ceph = await startCephServer();
    proxy = await startFaultProxy(ceph.endpoint);
  });
  afterAll(async () => {
    await proxy.stop();
    await ceph.stop();
  });

  describe("an encrypted fleet", () => {
    let it: Fleet;
    const keyFile = join(dir, "fleet-key.json");
    const patina = async (...args: string[]): Promise<CommandResult> =>
      runPatina(args, { ...it.env, PATINA_CHECKPOINT_KEY_FILE: keyFile });
    beforeAll(async () => {
      await runPatina(["checkpoint", "keygen", keyFile, "--encrypt"]);
      const checkpoints = await ceph.newStoreUrl({ endpoint: proxy.endpoint });
      it = await startQuietFleet({ iad: 1 }, { "checkpoint.key_file": keyFile }, { checkpoints });
    });
    afterAll(() => it.stop());

    test("restores its region from a checkpoint in the bucket", async () => {
      const sql = "INSERT INTO machines (id, app, state) VALUES ('m1', 'hello', 'started')";
      const wrote = await patina("exec", "--region", "iad", sql);
      expect(wrote, wrote.stderr).toMatchObject({ status: 0 });
      const created = await patina("checkpoint", "create");
      expect(created, created.stderr).toMatchObject({ status: 0 });
      expect(await patina("checkpoint", "verify", "latest")).toMatchObject({ status: 0 });
      await it.loseDisks("iad");
      const restored = await patina("region", "restore", "--region", "iad", "--from", "latest", "--replace");
      expect(restored, restored.stderr).toMatchObject({ status: 0 });
      await it.startAgents();
      expect((await it.client("iad-1").query("SELECT id FROM machines")).rows).toEqual([["m1"]]);
    });

    test("fills its bucket again after every object was deleted", async () => {
      const bucket = openObjectStore(it.checkpoints);
      for (const { key } of await bucket.list("")) await bucket.delete(key);
      for (const command of ["create", "verify --drill", "verify"]) {
        const ran = await patina("checkpoint", ...command.split(" "), "--region", "iad");
        expect(ran, ran.stderr).toMatchObject({ status: 0 });
      }
    });

    test("refuses to read checkpoints without the key, or with another key", async () => {
      const other = join(dir, "other-key.json");
      await runPatina(["checkpoint", "keygen", other, "--encrypt"]);
      const fleet = fleetFile(it.checkpoints);
      expect(await runPatina(["checkpoint", "list", "--fleet", fleet])).toMatchObject({ status: 37 });
      const wrong = fleetFile(it.checkpoints, other);
      expect(await runPatina(["checkpoint", "list", "--fleet", wrong])).toMatchObject({ status: 38 });
    });

    test("reports a store's error with the same exit status from an agent as from the command", async () => {
      proxy.set({ kind: "error", status: 403, code: "AccessDenied" });
      const denied = await patina("checkpoint", "create");
      proxy.set(undefined);
      expect(denied).toMatchObject({ status: 24, stderr: expect.stringContaining("object-store-access-denied") });
    });
  });

  test("each fault of the store has its own exit status", async () => {
    const url = (profile: string): Promise<string> => ceph.newStoreUrl({ endpoint: proxy.endpoint, profile });
    proxy.set(undefined);
    const good = await url("default");
    const list = (store: string): Promise<CommandResult> =>
      runPatina(["checkpoint", "list", "--fleet", fleetFile(store)]);
    const doctor = (store: string): Promise<CommandResult> => runPatina(["checkpoint", "doctor", store]);
    expect(await list(good)).toMatchObject({ status: 0 });
    expect(await list(await url("nobody"))).toMatchObject({ status: 20 });
    expect(await list(await url("wrong-key"))).toMatchObject({ status: 21 });
    expect(await list(await url("wrong-secret"))).toMatchObject({ status: 22 });
    expect(await list(good.replace("s3://", "s3://absent-"))).toMatchObject({ status: 25 });
    expect(await list(good.replace(/endpoint=[^&]*/, "endpoint=http://127.0.0.1:9"))).toMatchObject({ status: 29 });
    proxy.set({ kind: "error", status: 400, code: "ExpiredToken" });
    expect(await list(good)).toMatchObject({ status: 23 });
    proxy.set({ kind: "page", status: 200 });
    expect(await list(good)).toMatchObject({ status: 28 });
    expect(await doctor(good)).toMatchObject({ status: 28 });
    proxy.set({ kind: "error", status: 503, code: "SlowDown" });
    expect(await list(good)).toMatchObject({ status: 30, stderr: expect.stringContaining("in s3://") });
    proxy.set({ kind: "overwrite" }, { isHit: (method) => method === "PUT" });
    expect(await doctor(good)).toMatchObject({ status: 7, stdout: expect.stringContaining("unusable") });
    proxy.set(undefined);
    expect(await doctor(good)).toMatchObject({ status: 0 });
  });

  /** A fleet file with one region in which no agent answers. Reading checkpoints needs none. */
  function fleetFile(checkpoints: string, keyFile?: string): string {
    const path = join(dir, "fleet.json");
    const regions = { iad: [{ name: "iad-1", api: "http://127.0.0.1:9" }] };
    const key = keyFile === undefined ? {} : { checkpoint_key_file: keyFile };
    writeFileSync(path, JSON.stringify({ checkpoints, ...key, regions, global: [] }));
    return path;
  }
});
