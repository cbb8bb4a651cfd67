/** The main features on real processes: two regions and a global tier, while agents and regions fail. */
import { rmSync } from "node:fs";
import { PatinaClient, placementDocument } from "@patina/api";
import { must } from "@patina/base";
import { checkIndex, digestsOf, findRouter, isEqual, waitUntilConsistent } from "@patina/fleet";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startTestFleet, type TestFleet, until } from "./testing/fleet.js";

let running: TestFleet;

beforeAll(async () => {
  running = await startTestFleet(["iad", "fra"]);
}, 90_000);

afterAll(async () => {
  await running.stop();
}, 60_000);

const file = () => running.fleet.layout.fleet;
const agents = (region: string) => must(file().regions[region], region);
const client = (region: string, i: number) => new PatinaClient(must(agents(region)[i], "an agent").api);
const insert = (id: string, app: string) => [
  "INSERT INTO machines (id, app, state) VALUES (?, ?, 'started')",
  [id, app],
];

async function has(on: PatinaClient, id: string): Promise<boolean> {
  const { rows } = await on.query(["SELECT 1 FROM machines WHERE id = ?", [id]]).catch(() => ({ rows: [] }));
  return rows.length === 1;
}

async function equal(region: string): Promise<void> {
  await until(`${region} is equal`, async () => isEqual(await digestsOf(region, agents(region))));
}

describe("a region's agents", { timeout: 60_000 }, () => {
  test("replicate a write to each other, but not to another region", async () => {
    await client("iad", 0).transact([insert("w1", "web")]);
    await until(
      "the other agents have the write",
      async () => (await has(client("iad", 1), "w1")) && has(client("iad", 2), "w1"),
    );
    expect(await has(client("fra", 0), "w1")).toBe(false);
  });

  test("lose no acknowledged write when one is killed with SIGKILL during writes", async () => {
    const acknowledged: string[] = [];
    const victim = must(agents("iad")[0], "an agent").name;
    const writing = Promise.all(
      Array.from({ length: 8 }, async (_, lane) => {
        for (let i = 0; i < 400; i++) {
          const id = `k-${lane}-${i}`;
          const done = await client("iad", 0)
            .transact([insert(id, "kill")])
            .then(
              () => true,
              () => false,
            );
          if (!done) return;
          acknowledged.push(id);
        }
      }),
    );
    await until("writes are under way", async () => acknowledged.length > 100);
    await running.fleet.supervisor.kill(victim);
    await writing;
    running.fleet.supervisor.start(victim);
    await running.fleet.supervisor.ready();
    await equal("iad");
    for (const i of [0, 1, 2]) {
      const { rows } = await client("iad", i).query("SELECT id FROM machines WHERE app = 'kill'");
      const ids = new Set(rows.map(([id]) => id));
      expect(acknowledged.filter((id) => !ids.has(id))).toEqual([]);
    }
  });

  test("catch up after a restart", async () => {
    const { name } = must(agents("fra")[2], "an agent");
    await running.fleet.supervisor.stop(name);
    await client("fra", 0).transact([insert("d1", "down"), "DELETE FROM machines WHERE id = 'nobody'"]);
    running.fleet.supervisor.start(name);
    await running.fleet.supervisor.ready();
    await until("the agent has the missed write", () => has(client("fra", 2), "d1"));
    await equal("fra");
  });
});

/** Parses the answer with the schema from `/v1/openapi.json`, so that an undocumented answer fails. */
async function resolve(app: string, query = "", of?: PatinaClient) {
  const asked = of ?? (await findRouter(file()));
  return placementDocument.parse(await asked.request(`/v1/apps/${app}/placement${query}`, { accept: [404, 503] }));
}

describe("the placement of an app", { timeout: 60_000 }, () => {
  test("names exactly the regions that have the app, and is `absent` if none has it", async () => {
    await client("iad", 1).transact([insert("p1", "pair")]);
    await client("fra", 1).transact([insert("p2", "pair"), insert("p3", "pair")]);
    await until("both regions are indexed", async () => (await resolve("pair")).regions.length === 2);
    const placement = await resolve("pair");
    expect(placement.result).toBe("found");
    const said = placement.regions.map(({ region, grade, instances }) => `${region} ${grade} ${instances.length}`);
    expect(said.toSorted()).toEqual(["fra live 2", "iad live 1"]);
    await until("an unknown app is absent", async () => (await resolve("nobody")).result === "absent");
  });

  test("comes from a region's agent for its own region, and through a router for the others", async () => {
    const iad = client("iad", 2);
    await until(
      "the agent has its region's machine",
      async () => (await resolve("pair", "", iad)).regions.length === 1,
    );
    expect(await resolve("pair", "", iad)).toMatchObject({ result: "found", complete: false, missing: [] });
    const everywhere = await resolve("pair", "?everywhere=true", iad);
    expect(everywhere.regions.map(({ region }) => region)).toEqual(["iad", "fra"]);
    expect((await resolve("nobody", "", iad)).result).toBe("absent");
  });

  test("changes the index only with the app's class: other updates write no row, and the last machine's removal writes one", async () => {
    const rowsWritten = async (): Promise<number> => {
      const counts = await Promise.all(
        file().global.map(({ api }) => new PatinaClient(api).request<{ rows_written: number }>("/v1/index")),
      );
      return counts.reduce((sum, { rows_written: rows }) => sum + rows, 0);
    };
    await client("iad", 0).transact([insert("q1", "quiet"), insert("q2", "quiet")]);
    await until("the app is indexed", async () => (await resolve("quiet")).result === "found");
    // Two borders may report one change to two global agents before these have replicated it.
    expect(await waitUntilConsistent(file(), await findRouter(file()), 10_000)).toBeUndefined();
    const before = await rowsWritten();
    for (let i = 0; i < 50; i++) {
      await client("iad", i % 3).transact([["UPDATE machines SET cpus = ? WHERE app = 'quiet'", [i + 1]]]);
    }
    await client("iad", 0).transact(["DELETE FROM machines WHERE id = 'q2'"]);
    await equal("iad");
    expect(await waitUntilConsistent(file(), await findRouter(file()), 10_000)).toBeUndefined();
    expect(await rowsWritten()).toBe(before);
    await client("iad", 2).transact(["DELETE FROM machines WHERE app = 'quiet'"]);
    await until("the region denies the app", async () => (await resolve("quiet")).result === "absent");
    await until("the row is withdrawn after the hold-down", async () => (await rowsWritten()) > before);
    expect(await rowsWritten()).toBe(before + 1);
  });

  test("is correct again after all global agents were down and the regions changed", async () => {
    const names = file().global.map(({ name }) => name);
    await Promise.all(names.map((name) => running.fleet.supervisor.kill(name)));
    await client("iad", 0).transact([insert("g1", "alone")]);
    await client("fra", 0).transact(["DELETE FROM machines WHERE id = 'd1'"]);
    await until("the region goes on", () => has(client("iad", 2), "g1"));
    for (const name of names) running.fleet.supervisor.start(name);
    await running.fleet.supervisor.ready();
    await until("the index is true again", async () => {
      const { ghosts, missing } = await checkIndex(file(), await findRouter(file()));
      return ghosts.length + missing.length === 0;
    });
    expect((await resolve("alone")).result).toBe("found");
  });

  test("includes the other regions' machines while one region is down", async () => {
    for (const { name } of agents("fra")) await running.fleet.supervisor.kill(name);
    const placement = await resolve("pair");
    expect(placement.result).toBe("found");
    expect(placement.regions.find(({ region }) => region === "iad")?.grade).toBe("live");
    expect(placement.regions.find(({ region }) => region === "fra")?.grade).not.toBe("live");
    const query = await running.patina("query", "--all", "SELECT count(*) FROM machines", "-o", "json");
    expect(query.status).toBe(4);
    const { answered, missing } = JSON.parse(query.stdout) as { answered: string[]; missing: { region: string }[] };
    expect([answered, missing.map(({ region }) => region)]).toEqual([["iad"], ["fra"]]);
    for (const { name } of agents("fra")) running.fleet.supervisor.start(name);
    await running.fleet.supervisor.ready();
    await equal("fra");
  });
});

describe("restoring a region from a checkpoint", { timeout: 90_000 }, () => {
  test("after the loss of all data directories gives the same digest and a new generation", async () => {
    await equal("iad");
    const [before] = await digestsOf("iad", agents("iad"));
    expect((await running.patina("checkpoint", "create", "--region", "iad")).status).toBe(0);
    expect((await running.patina("checkpoint", "create", "--region", "fra")).status).toBe(0);
    const { status, stdout } = await running.patina("checkpoint", "verify");
    expect([status, stdout]).toEqual([0, expect.stringMatching(/^iad .* objects\nfra .* objects\n/)]);
    for (const { name, node_dir: dir } of agents("iad")) {
      await running.fleet.supervisor.kill(name);
      rmSync(must(dir, "a directory"), { recursive: true });
    }
    const restored = await running.patina("region", "restore", "iad", "--from", "latest", "-o", "json");
    expect(restored.stderr).not.toContain("internal");
    expect(restored.status).toBe(0);
    const { generation } = JSON.parse(restored.stdout) as { generation: number };
    expect(generation).toBe(2);
    await equal("iad");
    expect((await digestsOf("iad", agents("iad"))).map(({ digest }) => digest)).toEqual(Array(3).fill(before?.digest));
    await client("iad", 1).transact([insert("after", "after")]);
    await until("the new app is found", async () => (await resolve("after")).result === "found");
    expect(await waitUntilConsistent(file(), await findRouter(file()), 20_000)).toBeUndefined();
  });

  test("replaces existing data only with `--replace`, and keeps the old data", async () => {
    const refused = await running.patina("region", "restore", "iad", "--from", "latest");
    expect(refused.status).toBe(6);
    expect(refused.stderr).toContain("data-dir-not-empty");
    const replaced = await running.patina("region", "restore", "iad", "--from", "latest", "--replace", "-o", "json");
    expect(replaced.status).toBe(0);
    const { generation, agents: list } = JSON.parse(replaced.stdout) as {
      generation: number;
      agents: { quarantine: string }[];
    };
    expect(generation).toBe(3);
    for (const { quarantine } of list) expect(quarantine).toContain("replaced-by-generation-3");
    expect(await has(client("iad", 0), "after")).toBe(false);
    await until(
      "what came after the checkpoint is withdrawn",
      async () => (await resolve("after")).result === "absent",
    );
  });
});
