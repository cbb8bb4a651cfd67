/** What agents serve, refuse and report while they cannot switch to restored data, and how they follow afterwards. */
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { TURN_LIMITS } from "@patina/backup";
import { API } from "@patina/contract";
import { type CommandResult, Fleet, type Host, outputOf, succeeds, THREE_HOSTS, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { breakConfig, generationAt, loseStore, workerInTurn } from "../testing/restores.ts";

const SOON = { timeout: 60_000, interval: 250 };
const SAMPLE_MS = 100;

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
    const { status, stderr } = await patina("region", "rollback", "--to", checkpoint, "--keep-leased", ...flags);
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

  test.each([
    { finding: "blocked-restore", cause: "misspelt", turn: 0 },
    { finding: "left-behind", cause: "missing.json", turn: 1 },
  ])("an agent with $finding refuses writes, and serves the restored lists", async ({ finding, cause, turn }) => {
    const [troubled, healthy] = [await workerInTurn(fleet, turn), await workerInTurn(fleet, 2)];
    const generation = (await generationAt(healthy)) + 1;
    const checkpoint = await takeCheckpoint();
    const repair: () => unknown = finding === "blocked-restore" ? breakConfig(troubled) : await loseStore(troubled);
    const { pid } = troubled;
    await rollBackBadData(checkpoint);

    await expect.poll(async () => findingAt(troubled, finding), SOON).toContain(cause);
    expect(await troubled.client.call(API.getReadiness)).toMatchObject({ ready: false });
    await expect(write(troubled, "refused")).rejects.toMatchObject({ code: "not-ready" });
    await write(healthy, finding);
    await expect.poll(async () => endpointsAt(troubled, finding), SOON).toBe(1);
    await expect.poll(async () => endpointsAt(troubled, "bad"), SOON).toBe(0);
    const { stdout } = await fleet.patina("status");
    expect(stdout).toMatch(new RegExp(`${troubled.name}[^]*${cause}`));
    expect(stdout).not.toMatch(/MTU|gossip port|permanently gone/);
    expect(troubled.pid).toBe(pid);
    await repair();
    await expectAllToFollow(generation);
  });

  test("while one agent is blocked, writes wait for the last agent's return", async () => {
    const [blocked, second, last] = await Promise.all([
      workerInTurn(fleet, 0),
      workerInTurn(fleet, 1),
      workerInTurn(fleet, 2),
    ]);
    const generation = (await generationAt(second)) + 1;
    const checkpoint = await takeCheckpoint();
    const repair = breakConfig(blocked);
    const rollingBack = rollBackBadData(checkpoint, "--force");
    await expect.poll(async () => (await second.client.call(API.getReadiness)).restore, SOON).toBe("settling");
    await last.ended();
    await last.kill();
    // Without a blocked peer, the second agent accepts writes as soon as a poll finds the last one's port closed.
    for (const endMs = performance.now() + 2 * TURN_LIMITS.pollMs; performance.now() < endMs; await delay(SAMPLE_MS))
      await expect(write(second, "early")).rejects.toMatchObject({ code: "not-ready" });
    last.launch();
    await until("writes have resumed", async () => succeeds(write(second, "deployed")), SOON.timeout);
    await expect.poll(async () => endpointsAt(blocked, "deployed"), SOON).toBe(1);
    await rollingBack;
    repair();
    await expectAllToFollow(generation);
  });

  test("an agent that loses its store in its restart remembers the restore", async () => {
    const first = await workerInTurn(fleet, 0);
    const generation = (await generationAt(first)) + 1;
    first.configure({ "checkpoint.key_file": join(first.etc, "missing.json") });
    const rollingBack = rollBackBadData(await takeCheckpoint());
    await first.ended();
    await until("it has started again", async () => succeeds(generationAt(first)), SOON.timeout);
    await expect(write(first, "refused")).rejects.toMatchObject({ code: "not-ready" });
    await rollingBack;
    expect(await findingAt(first, "blocked-restore")).toContain("missing.json");
    await first.restart({ "checkpoint.key_file": undefined });
    await expectAllToFollow(generation);
  });

  test("if all are blocked, they keep serving, accept writes again, and later restart one at a time", async () => {
    const hosts = fleet.hosts("iad");
    const generation = (await generationAt(fleet.host("iad-1"))) + 1;
    const [pids, repairs] = [hosts.map(({ pid }) => pid), hosts.map(breakConfig)];
    await rollBackBadData(await takeCheckpoint(), "--force");
    for (const host of hosts) {
      await expect(write(host, "late")).rejects.toMatchObject({ code: "not-ready" });
      expect([await endpointsAt(host, "bad"), (await host.client.call(API.getReadiness)).ready]).toEqual([1, true]);
    }
    for (const host of hosts)
      await until(
        "it accepts a write",
        async () => succeeds(write(host, "late")),
        TURN_LIMITS.blockedMs + SOON.timeout,
      );
    expect(hosts.map(({ pid }) => pid)).toEqual(pids);

    for (const repair of repairs) repair();
    let downMax = 0;
    for (let seen: unknown[] = []; !seen.includes(generation) || new Set(seen).size > 1; await delay(SAMPLE_MS)) {
      seen = await Promise.all(hosts.map(async (host) => generationAt(host).catch(() => "down")));
      downMax = Math.max(downMax, seen.filter((it) => it === "down").length);
    }
    expect(downMax).toBe(1);
    for (const host of hosts) await expect.poll(async () => findingAt(host, "salvaged-rows"), SOON).toBeDefined();
    await outputOf(patina("salvage", "replay", "--rollback", String(generation)));
    await expect.poll(async () => endpointsAt(fleet.host("iad-1"), "late"), SOON).toBe(hosts.length);
    await expectAllToFollow(generation);
  }, 420_000);
});
