/** The main features on real processes: two regions and a global tier, while agents and regions fail. */
import { PatinaClient } from "@patina/api";
import { must } from "@patina/base";
import { API } from "@patina/contract";
import { checkIndex, findRouter } from "@patina/operator";
import { type Fleet, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { agentsIn, startQuietFleet, untilConsistent } from "../testing/fleets.ts";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 2, iad: 3, fra: 2 });
});

afterAll(async () => fleet.stop());

const file = () => agentsIn(fleet);
const agents = (region: string) => fleet.hosts(region);
const client = (region: string, i: number) => must(agents(region)[i], "an agent").client;
const insert = (id: string, app: string) => [
  "INSERT INTO machines (id, app, state) VALUES (?, ?, 'started')",
  [id, app],
];

async function has(on: PatinaClient, id: string): Promise<boolean> {
  const { rows } = await on.query(["SELECT 1 FROM machines WHERE id = ?", [id]]).catch(() => ({ rows: [] }));
  return rows.length === 1;
}

describe("a region's agents", () => {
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
    await fleet.host(victim).kill();
    await writing;
    await fleet.host(victim).start();
    await fleet.untilEqual("iad");
    for (const i of [0, 1, 2]) {
      const { rows } = await client("iad", i).query("SELECT id FROM machines WHERE app = 'kill'");
      const ids = new Set(rows.map(([id]) => id));
      expect(acknowledged.filter((id) => !ids.has(id))).toEqual([]);
    }
  });

  test("catch up after a restart", async () => {
    const { name } = must(agents("fra")[1], "an agent");
    await fleet.host(name).stop();
    await client("fra", 0).transact([insert("d1", "down"), "DELETE FROM machines WHERE id = 'nobody'"]);
    await fleet.host(name).start();
    await until("the agent has the missed write", () => has(client("fra", 1), "d1"));
    await fleet.untilEqual("fra");
  });
});

/** Parses the answer with the schema from `/v1/openapi.json`, so that an undocumented answer fails. */
async function resolve(app: string, query = "", of?: PatinaClient) {
  const asked = of ?? (await findRouter(file()));
  return API.getPlacement
    .answer()
    .parse(await asked.request(`/v1/apps/${app}/placement${query}`, { accept: [404, 503] }));
}

describe("the placement of an app", () => {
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
    // Two publishers may report one change to two global agents before these have replicated it.
    await untilConsistent(fleet);
    const before = await rowsWritten();
    for (let i = 0; i < 50; i++) {
      await client("iad", i % 3).transact([["UPDATE machines SET cpus = ? WHERE app = 'quiet'", [i + 1]]]);
    }
    await client("iad", 0).transact(["DELETE FROM machines WHERE id = 'q2'"]);
    await fleet.untilEqual("iad");
    await untilConsistent(fleet);
    expect(await rowsWritten()).toBe(before);
    await client("iad", 2).transact(["DELETE FROM machines WHERE app = 'quiet'"]);
    await until("the region denies the app", async () => (await resolve("quiet")).result === "absent");
    await until("the row is withdrawn after the hold-down", async () => (await rowsWritten()) > before);
    expect(await rowsWritten()).toBe(before + 1);
  });

  test("is correct again after all global agents were down and the regions changed", async () => {
    await fleet.killAgents("global");
    await client("iad", 0).transact([insert("g1", "alone")]);
    await client("fra", 0).transact(["DELETE FROM machines WHERE id = 'd1'"]);
    await until("the region goes on", () => has(client("iad", 2), "g1"));
    await fleet.startAgents();
    await until("the index is true again", async () => {
      const { ghosts, missing } = await checkIndex(file(), await findRouter(file()));
      return ghosts.length + missing.length === 0;
    });
    expect((await resolve("alone")).result).toBe("found");
  });

  test("includes the other regions' machines while one region is down", async () => {
    for (const { name } of agents("fra")) await fleet.host(name).kill();
    const placement = await resolve("pair");
    expect(placement.result).toBe("found");
    expect(placement.regions.find(({ region }) => region === "iad")?.grade).toBe("live");
    expect(placement.regions.find(({ region }) => region === "fra")?.grade).not.toBe("live");
    const query = await fleet.patina("query", "--all", "SELECT count(*) FROM machines", "-o", "json");
    expect(query.status).toBe(4);
    const { answered, missing } = JSON.parse(query.stdout) as { answered: string[]; missing: { region: string }[] };
    expect([answered, missing.map(({ region }) => region)]).toEqual([["iad"], ["fra"]]);
    await fleet.startAgents();
    await fleet.untilEqual("fra");
  });
});
