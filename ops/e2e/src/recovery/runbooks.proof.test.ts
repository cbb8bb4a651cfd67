/**
 * Follows the runbooks as printed, on the fleets of First steps with a real S3 server. The rows, the observer and a
 * final request judge each one. The runbooks that replace hosts are in `runbooks-new-hosts.proof.test.ts`.
 */
import { cpSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { dirname, join } from "node:path";
import { must } from "@patina/base";
import { needs } from "@patina/base/testing";
import {
  chunkKeyOf,
  listCheckpoints,
  type Manifest,
  type ObjectStore,
  openObjectStore,
  readChain,
  readManifest,
} from "@patina/checkpoint";
import { type FaultProxy, startFaultProxy, startMinioServer } from "@patina/checkpoint/testing";
import {
  Fleet,
  type FleetOptions,
  type Host,
  Observer,
  outputOf,
  Runbook,
  runPatina,
  THREE_HOSTS,
  TWO_REGIONS,
  until,
} from "@patina/testkit";
import { beforeAll, describe, expect, onTestFinished, test, type TestContext } from "vitest";
import { followRunbook, longest } from "../testing/observed-runbook.ts";
import { expectRequestsServed } from "../testing/recovered.ts";
import { expectRows, generationAt, machinesAt, untilCheckpointed } from "../testing/restores.ts";

const NEEDS = needs("minio", "mcli", "haproxy");
const IAD = { REGION: "iad" };
const FRA = { REGION: "fra" };
const NOTICED_WITHIN_MS = 60_000;
const SOON = { timeout: NOTICED_WITHIN_MS, interval: 500 };
/** Few large rows fill an object of 8 MB. A new base shares it, unless the agent's own writes touch one of its pages meanwhile. */
const BALLAST = { rows: 60, bytes: 400_000, atOnce: 10 };
const NO_BALLAST = "DELETE FROM machines WHERE app = 'large'";

let fleet: Fleet;
let proxy: FaultProxy;
let objects: ObjectStore;

const follow = async (context: TestContext) => followRunbook(fleet, context);

async function latestBase(cluster: string): Promise<Manifest> {
  return must((await readChain(objects, cluster, "latest"))[0], "a base");
}

async function scheduleIn(region: string, schedule: "off" | undefined): Promise<void> {
  for (const host of fleet.hosts(region)) await host.restart({ "checkpoint.schedule": schedule });
  await fleet.untilEqual(region, NOTICED_WITHIN_MS);
}

function checkpointIn(output: string): string {
  return must(/g\d{6}-\S+/.exec(output)?.[0], "a checkpoint's id");
}

async function emptyStore(cluster: string): Promise<void> {
  for (const { key } of await objects.list(`v1/${cluster}/`)) await objects.delete(key);
}

async function expectNoWarnings(): Promise<void> {
  const warnings = async (): Promise<string[]> =>
    (await Promise.all(fleet.hosts().map(async (host) => host.readiness()))).flatMap((it) => it.warnings ?? []);
  // As lost-bucket.md says, an agent that has looked into the empty store reports that for ten minutes.
  const others = async (): Promise<string[]> => (await warnings()).filter((it) => !it.endsWith("lost-bucket.md)"));
  await expect.poll(others, { timeout: NOTICED_WITHIN_MS }).toEqual([]);
}

function setUp(options: FleetOptions): void {
  beforeAll(async () => {
    const minio = await startMinioServer();
    proxy = await startFaultProxy(minio.endpoint);
    objects = openObjectStore(await minio.newStoreUrl({ endpoint: proxy.endpoint }));
    return async () => {
      await Promise.all([proxy.stop(), minio.stop()]);
    };
  });

  beforeAll(async () => {
    fleet = await Fleet.start({ ...options, machines: 32, checkpoints: objects.url });
    return async () => fleet.stop();
  });
}

describe("two regions", NEEDS, () => {
  setUp(TWO_REGIONS);

  test("bad-data", async (context) => {
    const { page, judge } = await follow(context);
    const [good, bad, down] = [fleet.host("iad-1"), fleet.host("iad-2"), fleet.host("iad-3")];
    const iad = { ...IAD, CHECKPOINT: await untilCheckpointed(good), WHERE: "id LIKE 'p1_'", GENERATION: "2" };
    expect((await listCheckpoints(objects, "iad")).filter(({ level }) => level === "base")).toHaveLength(1);
    const before = await machinesAt(good);
    const body = Array.from({ length: 100 }, (_, n) => ({ id: `p${n}`, app: "bank", worker: bad.name }));
    await bad.client.request("/v1/tables/machines/rows", { method: "PUT", body });
    const overwritten = must(
      fleet.machines.running().find(({ worker }) => worker === bad),
      "a machine",
    );
    await bad.client.transact([["UPDATE machines SET cpus = 666 WHERE id = ?", [overwritten.id]]]);
    await fleet.machines.spread("bank", 2, [good, down]);
    await fleet.untilEqual("iad");

    expect(await page.next("checkpoint list", iad)).toContain(iad.CHECKPOINT);
    expect(await page.next("region undo", iad)).toContain("10 rows to write");
    expect(await page.next("region undo", iad)).toContain("10 rows written");
    expect(await machinesAt(bad)).toHaveLength(before.length + 92);
    expect((await fleet.patina("region", "rollback", "--region", "iad", "--to", "2020-01-01T00:00:00Z")).status).toBe(
      3,
    );
    expect(readdirSync(dirname(good.nodeDir)).filter((name) => name.includes("generation"))).toEqual([]);
    // The plan goes to stderr, which `page.next` does not return.
    page.take('patina region rollback --region "$REGION" --to "$CHECKPOINT" --dry-run');
    const preview = await fleet.patina("region", "rollback", "--region", "iad", "--to", iad.CHECKPOINT, "--dry-run");
    page.checkOutput(preview);
    expect([preview.status, preview.stderr]).toEqual([
      0,
      expect.stringMatching(/revert at least .*\b103 rows in machines/),
    ]);
    await down.kill();
    expect(await page.next("region rollback", iad)).toMatch(
      /generation 2[^]*1 +begun anew[^]*2 +begun anew[^]*3 +unreachable/,
    );
    // If the store is slow to answer, the agent starts with its old data, learns of the rollback, and switches.
    down.launch();
    const hasFollowed = async (): Promise<boolean> => (await generationAt(down).catch(() => 1)) === 2;
    await until("the returned agent has followed the rollback", hasFollowed, NOTICED_WITHIN_MS);
    await down.ready();
    expect(down.failures).toEqual([]);
    for (const host of [good, down]) expect(await machinesAt(host)).toEqual(before);
    expect(await page.next("salvage list", iad)).toContain((await bad.digest()).node);
    await page.next("salvage replay", { ...iad, WRITER: (await bad.digest()).node });
    await page.next("salvage dismiss", iad);
    await page.next("verify");
    expect((await bad.client.query("SELECT id FROM machines WHERE cpus = 666")).rows).toEqual([]);
    await judge({ stopping: "iad", unlisted: "iad-3" });
  });

  test("lost-region", async (context) => {
    const { page, judge } = await follow(context);
    const hosts = fleet.hosts("fra");
    await untilCheckpointed(fleet.host("fra-1"));
    const { digest } = await fleet.host("fra-1").digest();
    await fleet.loseDisks("fra");
    proxy.set({ kind: "reset" });
    for (const host of hosts) host.launch();
    await until(
      "the agents wait",
      () => hosts.every((host) => host.log().includes("waits for the store")),
      NOTICED_WITHIN_MS,
    );
    for (const host of hosts) expect((await host.readiness()).ready).toBe(false);
    proxy.set(undefined);
    await Promise.all(fleet.host("fra-1").agents.map(async (agent) => agent.start()));
    await page.next("verify");
    await expectRows(fleet, "fra");
    expect(await fleet.host("fra-1").digest()).toMatchObject({ digest });

    page.skipTo("patina region restore");
    const plan = await page.next("region restore", FRA);
    for (const part of ["8 rows in machines", "generation"]) expect(plan).toContain(part);
    expect(await page.next("region restore", FRA)).toContain("as generation 2");
    page.skipTo("patina verify");
    await page.next("verify");
    expect(await fleet.host("fra-1").digest()).toMatchObject({ digest });
    await judge({ stopping: "fra|router-4" }, "fra-1");
  });

  test("lost-global-tier", async (context) => {
    const { page, judge } = await follow(context);
    expect(await page.next("region restore --global --from regions")).toContain("global started generation 2");
    await fleet.killAgents("global");
    for (const { nodeDir } of fleet.hosts("global")) rmSync(nodeDir, { recursive: true });
    await fleet.machines.spread("meanwhile", 1, fleet.workers);
    await fleet.startAgents("global");
    await page.next("region restore --global");
    expect(await fleet.client("router-1").request("/v1/apps/meanwhile/placement")).toMatchObject({ result: "found" });
    await page.next("verify");
    await judge({ stopping: "router" });
  });

  test("lost-node", async (context) => {
    const { page, judge } = await follow(context);
    const [first, lost] = [fleet.host("iad-1"), fleet.host("iad-3")];
    const { node } = await lost.digest();
    const isGone = async (): Promise<boolean> =>
      (await first.members()).some(({ state }) => state === "dead" || state === "left");
    await lost.loseDisk();
    await until("the others notice it", isGone, NOTICED_WITHIN_MS);
    expect(await page.next("members", IAD)).toContain("dead");
    const missed = (await fleet.machines.spread("web", 1, [first])).map(({ id }) => id);
    const logged = lost.log().length;
    await lost.start();
    expect(lost.log().slice(logged)).toContain("this node starts from a checkpoint");
    await page.next("verify", IAD);
    await expectRows(fleet, "iad");

    await expectRequestsServed(fleet, lost);

    await fleet.machines.stop(fleet.machines.running().filter(({ worker }) => worker === lost));
    await fleet.untilEqual("iad");
    await fleet.remove(lost);
    await until("the others notice it", isGone, NOTICED_WITHIN_MS);
    expect(await page.next("workers remove", { ...IAD, NODE: node })).toContain(node);
    await outputOf(fleet.patina("workers", "remove", "router-3", "--global"));
    await judge({ stopping: "iad-3|router-3", unlisted: "iad-3", behind: { host: lost, missed } });
  });

  // The region's tokens are lost too, so its own agents refuse the observer for good.
  test("lost-region-and-checkpoints", async ({ annotate }) => {
    const observer = await Observer.start(fleet, { at: (host) => !fleet.host("fra-1").agents.includes(host) });
    const page = new Runbook("lost-region-and-checkpoints", fleet.patina);
    await fleet.loseDisks("fra");
    await emptyStore("fra");
    expect(await page.next("checkpoint list", FRA)).toContain("(none)");
    await fleet.startAgents("fra");
    await fleet.machines.register(fleet.machines.running().filter(({ worker }) => worker.cluster === "fra"));
    await page.next("region readmit", FRA);
    await page.next("verify");
    expect(page.left).toEqual([]);
    await expectRows(fleet, "fra");
    await observer.untilRight();
    const report = await observer.stop();
    await annotate(`lost-region-and-checkpoints: other hosts ${longest(report.findings)}`);
    expect(report).toMatchObject({ dead: 0, silentSeconds: 0 });
    await expectRequestsServed(fleet, fleet.host("fra-1"));
  });

  test("no agent is left with a warning", async () => expectNoWarnings());
});

describe("the standalone fleet", NEEDS, () => {
  setUp(THREE_HOSTS);

  test("a host that may not delete is told so, unless its fleet was made for that", async () => {
    const dir = ["--dir", join(fleet.dir, "patina-fleet")];
    const { config, env } = fleet.host("iad-1");
    proxy.set({ kind: "error", status: 403, code: "AccessDenied" }, { isHit: (method) => method === "DELETE" });
    onTestFinished(() => proxy.set(undefined));
    const { status, stdout, stderr } = await runPatina(["config", "check", config], env);
    expect([status, stdout + stderr]).toEqual([78, expect.stringContaining("--retention none")]);
    await outputOf(runPatina(["config", "check", config], { ...env, PATINA__CHECKPOINT__RETENTION: "none" }));
    await outputOf(runPatina(["fleet", "init", "--region", "iad", "--retention", "none", ...dir]));
    const file = join(fleet.dir, "again.machine");
    await outputOf(
      runPatina([
        "fleet",
        "add",
        "iad-1",
        "--region",
        "iad",
        "--address",
        fleet.host("iad-1").address,
        "--out",
        file,
        ...dir,
      ]),
    );
    expect(readFileSync(file, "utf8")).toMatch(/retention = \W+none/);
  });

  test("old-disk", async () => {
    const [first, hosts] = [fleet.host("iad-1"), fleet.workers];
    const snapshotOf = ({ dir }: Host): string => join(dir, "snapshot");
    await fleet.killAgents();
    for (const host of hosts) cpSync(host.nodeDir, snapshotOf(host), { recursive: true });
    await fleet.startAgents();
    await fleet.machines.spread("web", 1, [first]);
    await untilCheckpointed(first);
    await fleet.killAgents();
    for (const host of hosts) {
      // A snapshot of a block device keeps the directory's inode.
      for (const name of readdirSync(host.nodeDir)) rmSync(join(host.nodeDir, name), { recursive: true });
      cpSync(snapshotOf(host), host.nodeDir, { recursive: true });
    }
    await fleet.startAgents();
    const status = async () => fleet.patina("status");
    await expect.poll(status, SOON).toMatchObject({ stdout: expect.stringContaining("writes that this agent lacks") });

    const page = new Runbook("old-disk", fleet.patina);
    for (const command of ["members", "checkpoint create", "region restore"]) await page.next(command, IAD);
    await expect.poll(status, SOON).toMatchObject({ status: 0 });
    for (const command of ["status", "salvage list", "token list"]) await page.next(command, IAD);
    expect(page.left).toEqual([]);
    await expectRows(fleet, "iad");
    await expectRequestsServed(fleet, first);
  });

  test("lost-bucket", async (context) => {
    const { page, judge } = await follow(context);
    await untilCheckpointed(fleet.host("iad-1"));
    proxy.set({ kind: "reset" }, { isHit: (method) => method === "PUT" }); // Or the agents might be quicker than the operator.
    await emptyStore("iad");
    expect(await page.nextFails("checkpoint verify", IAD)).toContain("missing");
    proxy.set(undefined);
    await fleet.machines.spread("web", 1, fleet.hosts("iad"));
    await untilCheckpointed(fleet.host("iad-1"));
    for (const command of ["create", "verify --drill"]) await page.next(`checkpoint ${command}`, IAD);
    expect(await page.next("checkpoint info", IAD)).toMatch(/^iad .* none *$/m);
    await page.next("checkpoint verify", IAD);
    await judge({});
  });

  test("damaged-checkpoint", async (context) => {
    // Agents would take bases of their own for so much new data, and the newest checkpoint might not have the damaged object.
    await scheduleIn("iad", "off");
    const { page, judge } = await follow(context);
    const { client } = fleet.host("iad-1");
    const rows = Array.from({ length: BALLAST.rows }, (_, n) =>
      JSON.stringify({ id: `d${n}`, app: "large", state: "destroyed", address: "x".repeat(BALLAST.bytes) }),
    );
    for (let at = 0; at < rows.length; at += BALLAST.atOnce)
      await client.load("machines", Buffer.from(rows.slice(at, at + BALLAST.atOnce).join("\n")));
    // The next runbooks count the rows.
    onTestFinished(async () => {
      await client.transact([NO_BALLAST]);
    });
    const { id } = await client.request<{ id: string }>("/v1/checkpoints", { method: "POST", timeoutMs: 120_000 });
    const second = must((await readManifest(objects, "iad", id)).content.chunks[1], "a second object");
    const [damaged, key] = [second.id, chunkKeyOf(objects, "iad", second)];
    const bytes = must(await objects.get(key), key);
    await objects.delete(key);
    await objects.putIfAbsent(key, bytes.fill(0, 10, 50));
    expect(await page.nextFails("checkpoint verify --drill", IAD)).toContain(damaged);
    const base = await readManifest(objects, "iad", checkpointIn(await page.next("checkpoint create", IAD)));
    await page.next("checkpoint verify --drill", { ...IAD, BASE: base.id });
    const older = { ...IAD, CHECKPOINT: id };
    const isShared = base.content.chunks.some((chunk) => chunk.id === damaged);
    if (isShared) expect(await page.next("checkpoint verify", older)).toContain("whole");
    else expect(await page.nextFails("checkpoint verify", older)).toContain(damaged);
    await client.transact([NO_BALLAST]);
    await judge({});

    await scheduleIn("iad", undefined);
    await untilCheckpointed(fleet.host("iad-1"));
    expect((await latestBase("iad")).takenAtMs).toBeGreaterThanOrEqual(base.takenAtMs);
  });

  test("copied-node", async (context) => {
    const { page, judge } = await follow(context);
    const original = fleet.host("iad-2");
    const copy = await fleet.install("iad", { settings: { worker: original.name } });
    await original.stop();
    for (const dir of ["tlsDir", "nodeDir"] as const) cpSync(original[dir], copy[dir], { recursive: true });
    await original.start();
    copy.launch();
    const isDoubled = async (): Promise<boolean> => (await original.readiness()).reasons.join().includes(copy.gossip);
    await until("the original names the copy", isDoubled, NOTICED_WITHIN_MS);
    await copy.stop();
    await original.ready(1);

    await copy.loseDisk();
    rmSync(copy.tlsDir, { recursive: true });
    await page.next("tls issue", { AUTHORITY: fleet.authority("iad"), HOST: copy.address, MEMBER: copy.tlsDir });
    await copy.restart({ worker: copy.name });
    expect((await copy.digest()).node).not.toBe((await original.digest()).node);
    expect(await page.next("verify", IAD)).toContain(copy.name);
    await judge({ stopping: "iad-2", unlisted: "iad-2", shunned: original }, copy.name);
  });

  test("no agent is left with a warning", async () => expectNoWarnings());

  test("lost-region-and-checkpoints", async () => {
    const page = new Runbook("lost-region-and-checkpoints", fleet.patina);
    await fleet.loseDisks("iad");
    await emptyStore("iad");
    await page.next("checkpoint list", IAD);
    await fleet.startAgents();
    page.take("patina region readmit");
    await page.next("verify");
    await expectRequestsServed(fleet, fleet.host("iad-1"));
  });
});
