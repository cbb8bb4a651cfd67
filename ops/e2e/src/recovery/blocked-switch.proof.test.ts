/** What agents serve, refuse and report while they cannot switch to restored data, and how they follow afterwards. */
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { API } from "@patina/contract";
import { SWITCH_LIMITS } from "@patina/replication";
import { type CommandResult, Fleet, type Host, outputOf, succeeds, THREE_HOSTS, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { generationAt, hideCertificates, loseStore } from "../testing/restores.ts";

const SOON = { timeout: 60_000, interval: 250 };
const FAILING_START = new URL("../testing/failing-start.ts", import.meta.url);

/** Makes each start on the data of this generation fail. Returns the function that repairs the host. */
async function breakReopening(host: Host, generation: number): Promise<() => void> {
  const file = join(host.dir, "fail-while");
  writeFileSync(file, `${host.nodeDir}.replaced-by-generation-${generation}`);
  const options = `${host.env["NODE_OPTIONS"] ?? ""} --import=${FAILING_START.href}`;
  host.env = { ...host.env, PATINA_FAIL_WHILE: file, NODE_OPTIONS: options };
  await host.restart();
  return () => rmSync(file);
}

const TROUBLES = {
  "lost its certificates": {
    finding: "blocked-restore",
    cause: "gossip.",
    strike: async (it: Host) => hideCertificates(it),
  },
  "lost its store": { finding: "left-behind", cause: "missing.json", strike: loseStore },
  "a fault in its reopening": { finding: "blocked-restore", cause: "a planted fault", strike: breakReopening },
};

async function write({ client, name }: Host, app: string): Promise<unknown> {
  const id = `${app}-${name}`;
  return client.transact([
    `INSERT INTO machines (id, app, state, address) VALUES ('${id}', '${app}', 'started', '10.0.0.1:80')`,
  ]);
}

async function endpointsAt(host: Host, app: string): Promise<number> {
  const { endpoints = [] } = (await (await host.fetch(`/v1/apps/${app}/endpoints`)).json()) as {
    endpoints?: unknown[];
  };
  return endpoints.length;
}

async function findingAt({ client }: Host, wanted: string): Promise<string | undefined> {
  return (await client.call(API.getReadiness)).findings?.find(({ name }) => name === wanted)?.text;
}

describe.each([0, 1])("three workers with %i routers", (routers) => {
  let fleet: Fleet;
  const patina = async (...args: string[]): Promise<CommandResult> => fleet.patina(...args, "--region", "iad");
  const takeCheckpoint = async (): Promise<string> => (await fleet.client("iad-1").call(API.createCheckpoint)).id;
  const rollBackBadData = async (checkpoint: string, ...flags: string[]): Promise<void> => {
    await write(fleet.host("iad-1"), "bad");
    for (const host of fleet.hosts("iad")) await expect.poll(async () => endpointsAt(host, "bad"), SOON).toBe(1);
    const { status, stderr } = await patina("region", "rollback", "--to", checkpoint, ...flags);
    expect(status, stderr).toBe(4);
  };
  const expectAllToFollow = async (generation: number): Promise<void> => {
    for (const host of fleet.hosts("iad")) await expect.poll(async () => generationAt(host), SOON).toBe(generation);
    await fleet.untilEqual("iad");
    await outputOf(patina("salvage", "dismiss"));
    await expect.poll(async () => (await fleet.patina("status")).status, SOON).toBe(0);
  };

  beforeAll(async () => {
    const initFlags = THREE_HOSTS.initFlags.filter((flag) => flag !== "--standalone");
    fleet = await Fleet.start({
      ...THREE_HOSTS,
      ...(routers > 0 && { initFlags, hosts: { global: routers, iad: 3 } }),
    });
  });
  afterAll(async () => fleet.stop());

  test.each(Object.entries(TROUBLES))(
    "an agent that has %s refuses writes, and serves the restored lists",
    async (_, trouble) => {
      const { finding, cause, strike } = trouble;
      const [troubled, healthy] = [fleet.host("iad-1"), fleet.host("iad-3")];
      const app = `deployed-${await generationAt(healthy)}`;
      const generation = (await generationAt(healthy)) + 1;
      const checkpoint = await takeCheckpoint();
      const repair: () => unknown = await strike(troubled, generation);
      const { pid } = troubled;
      await rollBackBadData(checkpoint);

      await expect.poll(async () => findingAt(troubled, finding), SOON).toContain(cause);
      expect(await troubled.client.call(API.getReadiness)).toMatchObject({ ready: false });
      await expect(write(troubled, "refused")).rejects.toMatchObject({ code: "not-ready" });
      await write(healthy, app);
      await expect.poll(async () => endpointsAt(troubled, app), SOON).toBe(1);
      await expect.poll(async () => endpointsAt(troubled, "bad"), SOON).toBe(0);
      const { stdout } = await fleet.patina("status");
      expect(stdout).toMatch(new RegExp(`${troubled.name}[^]*${cause}`));
      expect(stdout).not.toMatch(/MTU|gossip port|permanently gone/);
      expect(troubled.pid).toBe(pid);
      await repair();
      await expectAllToFollow(generation);
    },
  );

  test("a blocked agent that restarts still serves, and remembers the restore even without its store", async () => {
    const first = fleet.host("iad-1");
    const generation = (await generationAt(first)) + 1;
    const repair = await breakReopening(first, generation);
    await rollBackBadData(await takeCheckpoint());
    for (const [finding, keyFile] of [["blocked-restore"], ["left-behind", join(first.etc, "missing.json")]] as const) {
      await first.stop();
      first.configure({ "checkpoint.key_file": keyFile });
      first.launch();
      await until("it has started again", async () => succeeds(generationAt(first)), SOON.timeout);
      await expect(write(first, "refused")).rejects.toMatchObject({ code: "not-ready" });
      expect(await endpointsAt(first, "bad")).toBe(0);
      await expect.poll(async () => findingAt(first, finding), SOON).toBeDefined();
    }
    repair();
    await first.restart({ "checkpoint.key_file": undefined });
    await expectAllToFollow(generation);
  });

  test("if no agent can reopen, they keep serving, accept writes again, and save them later", async () => {
    const hosts = fleet.hosts("iad");
    const generation = (await generationAt(fleet.host("iad-1"))) + 1;
    const repairs: (() => void)[] = [];
    for (const host of hosts) repairs.push(await breakReopening(host, generation));
    const pids = hosts.map(({ pid }) => pid);
    await rollBackBadData(await takeCheckpoint());
    for (const host of hosts) {
      await expect(write(host, "late")).rejects.toMatchObject({ code: "not-ready" });
      expect([await endpointsAt(host, "bad"), (await host.client.call(API.getReadiness)).ready]).toEqual([1, true]);
    }
    for (const host of hosts)
      await until(
        "it accepts a write",
        async () => succeeds(write(host, "late")),
        SWITCH_LIMITS.blockedMs + SOON.timeout,
      );
    expect(hosts.map(({ pid }) => pid)).toEqual(pids);

    for (const repair of repairs) repair();
    // The pause between two attempts to reopen has grown meanwhile.
    for (const host of hosts)
      await expect.poll(async () => generationAt(host), { ...SOON, timeout: 180_000 }).toBe(generation);
    expect(hosts.map(({ pid }) => pid)).toEqual(pids);
    for (const host of hosts) await expect.poll(async () => findingAt(host, "salvaged-rows"), SOON).toBeDefined();
    await outputOf(patina("salvage", "replay", "--rollback", String(generation)));
    await expect.poll(async () => endpointsAt(fleet.host("iad-1"), "late"), SOON).toBe(hosts.length);
    await expectAllToFollow(generation);
  }, 600_000);
});

test("a router without its directory of regional CAs refuses a rollback, and survives a forced one", async () => {
  await Fleet.with({ hosts: { global: 1, iad: 1 }, machines: 0 }, async (fleet) => {
    const router = fleet.host("global-1");
    const { pid } = router;
    const { id } = await router.client.call(API.createCheckpoint);
    const rollBack = async (...flags: string[]): Promise<CommandResult> =>
      fleet.patina("region", "rollback", "--global", "--to", id, ...flags);
    const dir = join(router.etc, "tls", "regions");
    renameSync(dir, `${dir}.away`);
    expect((await rollBack()).stderr).toContain("agents-cannot-restore");
    await rollBack("--force");
    expect(await findingAt(router, "blocked-restore")).toContain(dir);
    renameSync(`${dir}.away`, dir);
    await expect.poll(async () => generationAt(router), SOON).toBe(2);
    expect(router.pid).toBe(pid);
  });
});
