/**
 * Follows the runbooks that replace hosts, on both fleets of First steps. Each cluster has its own user on a real
 * MinIO, and the agents get their credentials only from their join bundles. The kit does the work of `--ssh`.
 */
import { copyFileSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { EXIT, must } from "@patina/base";
import { needs } from "@patina/base/testing";
import { FleetDir } from "@patina/provisioning";
import { Fleet, type Host, outputOf, Runbook, THREE_HOSTS, TWO_REGIONS, until } from "@patina/testkit";
import { beforeAll, describe, expect, test, vi } from "vitest";
import { copyNeededKeys } from "../testing/lost-everything.ts";
import { MinioBucket, variablesOf } from "../testing/minio-bucket.ts";
import { expectRequestsServed, startHello, startProxy } from "../testing/recovered.ts";
import { WITHIN_MS } from "../testing/replicas.ts";
import { directoryOf } from "../testing/stores.ts";
import { besideDirectory, listPorts, runInShell, WITHOUT_ADDRESS } from "../testing/workstation.ts";

const LONG = { timeout: 900_000 };
/** The operator's shell has the credentials of the first store. */
const SHELL = variablesOf("iad");

let bucket: MinioBucket;
let fleet: Fleet;

const patina: Fleet["patina"] = async (...args) => besideDirectory(fleet, SHELL)(...args);
const namesOf = (hosts: readonly Host[]): string[] => hosts.map(({ name }) => name);
const firstOf = (cluster: string): Host => must(fleet.hosts(cluster)[0], `a host of ${cluster}`);

async function setStore(cluster: string): Promise<void> {
  await bucket.addUser(cluster, cluster);
  const flags = ["--region", cluster, "--credentials", bucket.credentials(cluster)];
  await outputOf(patina("fleet", "set-store", bucket.url(cluster), ...flags));
}

/** Returns a function that stops the fleet and its store. */
async function startThreeHosts(): Promise<() => Promise<void>> {
  bucket = await MinioBucket.start();
  try {
    await bucket.addUser("iad", "iad");
    for (const [name, value] of Object.entries(SHELL)) vi.stubEnv(name, value);
    const initFlags = [...THREE_HOSTS.initFlags, "--env", ...Object.keys(SHELL)];
    fleet = await Fleet.start({ ...THREE_HOSTS, checkpoints: bucket.url("iad"), initFlags, hasClusterStores: true });
  } catch (thrown) {
    await bucket.server.stop();
    throw thrown;
  } finally {
    vi.unstubAllEnvs();
  }
  return async () => {
    try {
      await fleet.stop();
    } finally {
      await bucket.server.stop();
    }
  };
}

/** Leaves a machine of `hello` in the backup, which the loss of its host then kills. */
async function backUpHello(): Promise<void> {
  await listPorts(fleet);
  await startHello(firstOf("iad"));
  for (const cluster of fleet.clusters) await outputOf(patina("checkpoint", "create", "--region", cluster));
}

/** The command refuses until the remaining agents miss the hosts. */
async function untilRemovable(hosts: readonly Host[], cluster: string): Promise<void> {
  const preview = ["workers", "remove", ...namesOf(hosts), "--region", cluster, "--revoke", "--dry-run"];
  await until(`the hosts of ${cluster} count as down`, async () => (await patina(...preview)).status === 0, WITHIN_MS);
}

/** Follows the steps that add workers and routers, and stops before the renewal. */
async function addHosts(page: Runbook, regions: readonly string[], hasRouters: boolean): Promise<void> {
  const workers: Host[] = [];
  page.take('patina fleet add "$WORKER" --region');
  for (const region of regions) workers.push(await fleet.add(region));
  page.take('patina fleet add "$ROUTER" --global');
  if (hasRouters) for (const on of workers) await fleet.add("global", { on });
  await listPorts(fleet);
}

async function renew(page: Runbook): Promise<void> {
  page.take("patina fleet renew --ssh");
  await fleet.renew();
}

/** Loses all hosts of iad, and restores the region on two new ones. */
async function expectRegionReplaced(): Promise<void> {
  await backUpHello();
  const workers = fleet.hosts("iad");
  const routers = workers.flatMap(({ agents }) => agents.slice(1));
  const hasRouters = routers.length > 0;
  const proxy = hasRouters ? await startProxy(fleet, "fra") : undefined;
  await Promise.all(workers.map(async (host) => fleet.discard(host, "kill")));
  const hasLostAllRouters = hasRouters && !fleet.hosts("global").some(({ isWanted }) => isWanted);

  const page = new Runbook("lost-region#On new hosts, or from an earlier time", patina);
  const values = { REGION: "iad", LOST_WORKERS: namesOf(workers), LOST_ROUTERS: namesOf(routers) };
  const nextIf = async (applies: boolean, command: string): Promise<string> =>
    applies ? page.next(command, values) : page.take(`patina ${command}`);
  if (hasRouters) await untilRemovable(routers, "global");
  await nextIf(hasRouters, "workers remove $LOST_ROUTERS");
  await untilRemovable(workers, "iad");
  for (const command of ["workers remove", "region restore", "region restore"]) await page.next(command, values);
  await nextIf(hasLostAllRouters, "region restore --global");
  await addHosts(page, ["iad", "iad"], hasRouters);
  if (hasLostAllRouters) {
    const { status, stdout } = await patina("verify", "--all", "--within", "0");
    // The last heartbeat in the routers' checkpoint counts as fresh for 15 seconds, which a quick run does not outlast.
    const remedy = /router router-\d+ (gets no heartbeats from|cannot reach) iad[^]*fleet renew/;
    expect([status, stdout]).toEqual([EXIT.findings, expect.stringMatching(remedy)]);
  }
  await renew(page);
  for (const command of ["workers remove", "verify"]) await page.next(command, values);
  expect(page.left).toEqual([]);
  await expectRequestsServed(fleet, firstOf("iad"), proxy);
}

/** Loses the hosts and the workstation, and follows the runbook until it is time to add hosts. */
async function rebuildDirectory(lose: (host: Host) => Promise<void>): Promise<Runbook> {
  await backUpHello();
  const { clusters } = fleet;
  const backup = join(fleet.dir, "backup");
  const dir = new FleetDir(directoryOf(fleet));
  const page = new Runbook("lost-everything", patina);
  const shell = async (command: string) =>
    runInShell(backup, page.take(command), { ...fleet.env, ...WITHOUT_ADDRESS, ...SHELL });
  const keyOf = (cluster: string): string => join(backup, `${cluster}.checkpoint-key.json`);
  mkdirSync(backup);
  const saved = await shell("patina fleet settings");
  writeFileSync(join(backup, "fleet-settings.sh"), saved.stdout);
  if (clusters.length === 1) page.checkOutput(saved);
  expect(saved.stdout).not.toContain("secret-of");
  copyNeededKeys(saved.stdout, dir.dir, backup);
  for (const cluster of clusters) copyFileSync(bucket.credentials(cluster), join(backup, `${cluster}.env`));
  await Promise.all(fleet.workers.map(lose));
  for (const lost of [dir.dir, join(fleet.dir, "home")]) rmSync(lost, { recursive: true, force: true });

  await outputOf(shell("sh -e"));
  expect(await outputOf(patina("fleet", "settings"))).toBe(saved.stdout);
  for (const CLUSTER of clusters) {
    const steps = new Runbook("lost-everything#Steps", patina);
    const values = {
      CLUSTER,
      STORE: bucket.url(CLUSTER),
      KEY: keyOf(CLUSTER),
      CA: join(fleet.authority(CLUSTER), "ca.crt"),
    };
    steps.take("sh -e");
    for (const command of ["checkpoint list", "checkpoint adopt", "region restore"]) await steps.next(command, values);
  }
  expect(dir.read().retention).toBe("none");
  page.skipTo("patina fleet add");
  return page;
}

describe("the standalone fleet", needs("minio", "mcli", "haproxy"), () => {
  beforeAll(startThreeHosts);

  test("lost-everything, with the same names, addresses and proxy", LONG, async () => {
    const proxy = await startProxy(fleet, "iad");
    const page = await rebuildDirectory(async (host) => {
      await fleet.powerOff(host);
      host.emptyDisk();
      rmSync(host.etc, { recursive: true });
      host.env = { ...host.env, AWS_ACCESS_KEY_ID: undefined, AWS_SECRET_ACCESS_KEY: undefined };
    });
    page.skipTo("patina fleet renew");
    for (const host of fleet.workers) {
      const flags = ["--region", "iad", "--address", host.address, "--out", join(fleet.dir, "bundle")];
      await fleet.deliver(await outputOf(patina("fleet", "add", host.name, ...flags)));
      await host.start();
    }
    await listPorts(fleet);
    await renew(page);
    await page.next("verify");
    expect(page.left).toEqual([]);
    await expectRequestsServed(fleet, fleet.host("iad-3"), proxy);
  });

  test("lost-region", LONG, async () => expectRegionReplaced());
});

describe("two regions", needs("minio", "mcli", "haproxy"), () => {
  beforeAll(startThreeHosts);
  beforeAll(async () => TWO_REGIONS.grow(fleet, setStore));

  test("lost-region, with three of the four routers", LONG, async () => expectRegionReplaced());

  test("lost-region, with all routers", LONG, async () => {
    const router = fleet.host("router-4");
    await listPorts(fleet);
    await router.stop();
    await untilRemovable([router], "global");
    await outputOf(patina("workers", "remove", router.name, "--global", "--revoke"));
    await expectRegionReplaced();
  });

  test("lost-everything", LONG, async () => {
    const page = await rebuildDirectory(async (host) => fleet.discard(host, "kill"));
    await addHosts(page, ["iad", "fra"], true);
    await renew(page);
    await page.next("verify");
    expect(page.left).toEqual([]);
    await expectRequestsServed(fleet, firstOf("iad"));
  });
});
