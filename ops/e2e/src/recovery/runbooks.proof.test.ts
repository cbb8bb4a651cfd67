/** Recovery on real processes by following the runbooks: a lost node, bad data, a lost global tier, a lost region. */
import { existsSync, readdirSync, renameSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { type PatinaClient } from "@patina/api";
import { must } from "@patina/base";
import { digestsOf } from "@patina/fleet";
import { type Fleet, Runbook, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { SCHEDULED, startQuietFleet, untilConsistent } from "../testing/fleets.js";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 2, iad: 3, fra: 3 }, SCHEDULED);
}, 90_000);

afterAll(async () => fleet.stop());

interface Entry {
  readonly id: string;
  readonly level: string;
}

const agents = (region: string) => fleet.hosts(region);
const agent = (region: string, i: number) => must(agents(region)[i], "an agent");
const client = (region: string, i: number) => agent(region, i).client;
const start = (id: string, app: string, cpus = 1) => [
  "INSERT INTO machines (id, app, state, cpus) VALUES (?, ?, 'started', ?) ON CONFLICT DO UPDATE SET cpus = excluded.cpus",
  [id, app, cpus],
];

async function patina<T>(...args: string[]): Promise<T> {
  const ran = await fleet.patina(...args, "-o", "json");
  expect(`${ran.status} ${ran.stderr}`).toMatch(/^0 /);
  return JSON.parse(ran.stdout) as T;
}

const checkpoints = (region: string) => patina<Entry[]>("checkpoint", "list", "--region", region);
const cpusOf = async (on: PatinaClient, app: string): Promise<unknown[][]> =>
  (await on.query(["SELECT id, cpus FROM machines WHERE app = ? ORDER BY id", [app]])).rows;

/**
 * Waits for a checkpoint with the region's present digest. The command runs only for a new checkpoint; the agent knows whether
 * there is one.
 */
async function covered(region: string): Promise<string> {
  const noted =
    "SELECT manifest FROM _patina_rows__patina_checkpoints WHERE level <> 'verified' ORDER BY at DESC LIMIT 1";
  let newest = { id: "", digest: "" };
  await until(
    "a checkpoint has it",
    async () => {
      const id = (await client(region, 0).query(noted)).rows[0]?.[0];
      if (typeof id !== "string") return false; // The first checkpoint is taken some time after the first change.
      if (id !== newest.id) {
        const shown = await fleet.patina("checkpoint", "show", id, "--region", region, "-o", "json");
        if (shown.status !== 0) return false; // The members remember a checkpoint that the store has lost.
        newest = { id, digest: (JSON.parse(shown.stdout) as { digest: string }).digest };
      }
      return (await client(region, 0).request<{ digest: string }>("/v1/digest")).digest === newest.digest;
    },
    60_000,
  );
  return newest.id;
}

describe("automatic checkpoints", { timeout: 120_000 }, () => {
  test("are a base and then a delta for each change, taken once per region", async () => {
    await client("iad", 0).transact([start("m1", "web"), start("m2", "web")]);
    await covered("iad");
    await client("iad", 1).transact([start("m3", "web")]);
    await covered("iad");
    const levels = (await checkpoints("iad")).map(({ level }) => level);
    expect(levels[0]).toBe("base");
    expect(levels).toContain("d0");
    expect(levels.filter((level) => level === "base")).toHaveLength(1);
    const notes = await client("iad", 2).query("SELECT level FROM _patina_rows__patina_checkpoints ORDER BY level");
    expect(notes.rows).toEqual(expect.arrayContaining([["base"], ["d0"]]));
  });

  test("start with a new base after the store has lost everything", async () => {
    await client("fra", 0).transact([start("l1", "kept")]);
    await covered("fra");
    const store = fileURLToPath(fleet.checkpoints);
    renameSync(join(store, "v1/fra"), join(store, "v1/fra-lost"));
    await client("fra", 0).transact([start("l2", "kept")]);
    await until("the store has a new base", async () => (await checkpoints("fra"))[0]?.level === "base", 60_000);
    const newest = await covered("fra");
    expect((await fleet.patina("checkpoint", "verify", newest, "--region", "fra")).stdout).toContain("whole");
  });

  test("restore a node that lost its disk, which then catches up", async () => {
    await covered("iad");
    const lost = agent("iad", 2);
    const steps = new Runbook("lost-node", fleet.patina);
    await lost.kill();
    await until("the other members notice the failure", async () => {
      const { members } = await client("iad", 0).request<{ members: { state: string }[] }>("/v1/members");
      return members.some(({ state }) => state === "dead");
    });
    expect(await steps.next("members", { REGION: "iad" })).toMatch(/dead/);
    await lost.loseDisk();
    await client("iad", 0).transact([start("m4", "web")]);
    await lost.start();
    await fleet.untilEqual("iad");
    expect(await cpusOf(client("iad", 2), "web")).toHaveLength(4);
    await steps.next("verify", { REGION: "iad" });
    expect(steps.left).toEqual([expect.stringContaining("members evict")]); // This node has returned.
    expect(lost.log()).toContain("this node starts from a checkpoint");
  });
});

describe("bad data that has spread", { timeout: 300_000 }, () => {
  test("is removed everywhere by a rollback, also from a member that was down, and good writes are replayed", async () => {
    await client("iad", 0).transact([start("good", "bank", 7)]);
    await fleet.untilEqual("iad");
    const id = await covered("iad");
    const other = await digestsOf("fra", agents("fra"));

    // One member writes bad rows and another one good rows. A third member goes down with bad rows that the others may lack.
    for (let i = 0; i < 100; i++) await client("iad", 1).transact([start(`p${i}`, "bank", 666)]);
    await client("iad", 1).transact([start("good", "bank", 666)]);
    await client("iad", 0).transact([start("later", "bank", 8)]);
    await fleet.untilEqual("iad");
    await agent("iad", 2).kill();
    expect(await cpusOf(client("iad", 0), "bank")).toHaveLength(102);

    const steps = new Runbook("bad-data", fleet.patina);
    const iad = { REGION: "iad", CHECKPOINT: id };
    expect(await steps.next("checkpoint list", iad)).toContain(id);
    const some = { ...iad, WHERE: "id LIKE 'p1_'" };
    expect(await steps.next("region undo", some)).toContain("10 rows to write");
    await steps.next("region undo", some);
    await fleet.untilEqual("iad");
    expect(await cpusOf(client("iad", 0), "bank")).toHaveLength(92);
    expect(await steps.next("region rollback", iad)).toMatch(/machines +102/);
    const told = await steps.next("region rollback", iad);
    expect(told).toContain("iad is generation 2");
    expect(told.match(/begun anew/g)).toHaveLength(2);
    expect(told.match(/unreachable/g)).toHaveLength(1);
    expect(await cpusOf(client("iad", 0), "bank")).toEqual([["good", 7]]);

    await agent("iad", 2).start();
    await fleet.untilEqual("iad");
    expect(await cpusOf(client("iad", 2), "bank")).toEqual([["good", 7]]);
    expect(await digestsOf("fra", agents("fra"))).toEqual(other);

    const poisoner = (await client("iad", 1).request<{ node: string }>("/v1/digest")).node;
    const salvaged = agents("iad").map(({ nodeDir }) => `${nodeDir}.replaced-by-generation-2/salvage.ndjson`);
    expect(salvaged.filter((path) => !existsSync(path))).toEqual([]);
    expect(await steps.next("salvage list", { ...iad, GENERATION: "2" })).toContain(poisoner);
    await steps.next("salvage replay", { ...iad, GENERATION: "2", WRITER: poisoner });
    await steps.next("salvage dismiss", { ...iad, GENERATION: "2" });
    await fleet.untilEqual("iad");
    for (const i of [0, 1, 2])
      expect(await cpusOf(client("iad", i), "bank")).toEqual([
        ["good", 7],
        ["later", 8],
      ]);
    await untilConsistent(fleet, 20_000);
    await steps.next("verify");
    expect(steps.left).toEqual([]);
  });

  test("stays if the rollback names a time before the first checkpoint", async () => {
    const unknown = await fleet.patina("region", "rollback", "iad", "--to", "2020-01-01T00:00:00Z");
    expect(unknown.status).toBe(3);
    const home = dirname(agent("iad", 0).nodeDir);
    expect(readdirSync(home).filter((name) => name.includes("generation-3"))).toEqual([]);
  });
});

describe("a lost global tier", { timeout: 300_000 }, () => {
  test("is rebuilt from the regions alone, or restored from a checkpoint and then updated by them", async () => {
    const steps = new Runbook("lost-global-tier", fleet.patina);
    await untilConsistent(fleet, 20_000);
    expect(await steps.next("global rebuild")).toContain("global is generation 2");
    await untilConsistent(fleet, 60_000);
    expect(await resultOf("bank")).toBe("found");

    await patina("checkpoint", "create", "--global");
    await client("fra", 0).transact([start("f1", "after")]);
    await untilConsistent(fleet, 20_000);
    await fleet.loseDisks("global");
    await steps.next("global restore");
    await fleet.startAgents("global");
    await untilConsistent(fleet, 60_000);
    expect(await resultOf("after")).toBe("found");
    await steps.next("verify");
    expect(steps.left).toEqual([]);
  });
});

describe("a lost region", { timeout: 300_000 }, () => {
  test("is restored from its newest checkpoint, and the index is correct again", async () => {
    await client("fra", 0).transact([start("f2", "back")]);
    await fleet.untilEqual("fra");
    await covered("fra");
    const before = await digestsOf("fra", agents("fra"));
    await fleet.loseDisks("fra");
    const steps = new Runbook("lost-region", fleet.patina);
    const fra = { REGION: "fra" };
    await fleet.startAgents("fra");
    await steps.next("verify");
    expect(await steps.next("region restore", fra)).toContain("generation");
    expect(await steps.next("region restore", fra)).toContain("as generation 2");
    await fleet.startAgents("fra");
    await fleet.untilEqual("fra");
    expect(await digestsOf("fra", agents("fra"))).toEqual(before);
    await untilConsistent(fleet, 60_000);
    await steps.next("verify");
    expect(steps.left).toEqual([]);
    expect(await resultOf("back")).toBe("found");
  });
});

async function resultOf(app: string): Promise<string> {
  const router = fleet.client("global-1");
  return (await router.request<{ result: string }>(`/v1/apps/${app}/placement`, { accept: [404, 503] })).result;
}
