/** Rows with owners on real agents: they are handed over and claimed while processes are killed. */
import type { PatinaClient } from "@patina/api";
import { type AppError, must } from "@patina/base";
import { sized } from "@patina/base/testing";
import { type Fleet, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { eventsOf } from "../testing/events.ts";
import { startQuietFleet } from "../testing/fleets.ts";

const TABLES = `
-- @owner worker
CREATE TABLE jobs (id TEXT NOT NULL PRIMARY KEY, worker TEXT NOT NULL DEFAULT '', n INTEGER NOT NULL DEFAULT 0);
-- @owner worker
CREATE TABLE volumes (host TEXT NOT NULL, slot INTEGER NOT NULL, worker TEXT, PRIMARY KEY (host, slot));
CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY);
`;
const NAMES = ["iad-1", "iad-2", "iad-3"];
/** The number of a round decides who is killed, and when. */
const ROUNDS = sized([0, 7], [0, 1, 2, 3, 4, 5, 6, 7]);
let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 3 });
  const { sql } = await client(0).request<{ sql: string }>("/v1/schema");
  await client(0).request("/v1/schema", { method: "POST", body: sql + TABLES });
  await until("all agents have the tables", async () => {
    const found = await Promise.all(
      NAMES.map((_, i) =>
        client(i)
          .query("SELECT 1 FROM jobs")
          .catch(() => undefined),
      ),
    );
    return found.every((it) => it !== undefined);
  });
});

afterAll(async () => fleet.stop());

const agents = () => fleet.hosts("iad");
const client = (i: number): PatinaClient => must(agents()[i], "an agent").client;
const nameOf = (i: number): string => must(NAMES[i], "a name");

/** The error code, or `ok`. */
async function codeOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => "ok",
    (thrown: unknown) => (thrown as AppError).code,
  );
}
const write = (i: number, id: string, n: number) =>
  client(i).transact([["UPDATE jobs SET n = ? WHERE id = ?", [n, id]]]);
async function jobAt(i: number, id: string): Promise<readonly unknown[] | undefined> {
  const { rows } = await client(i).query(["SELECT worker, n FROM jobs WHERE id = ?", [id]]);
  return rows[0];
}
async function start(...names: string[]): Promise<void> {
  await Promise.all(names.map(async (name) => fleet.host(name).start()));
}

test("claim events count only the claimed rows of each table", async () => {
  await client(0).transact([
    "INSERT INTO jobs (id, worker) VALUES ('claimed-1', 'iad-1'), ('claimed-2', 'iad-1')",
    "INSERT INTO volumes VALUES ('claimed', 1, 'iad-1')",
  ]);
  await client(1).transact(["INSERT INTO jobs (id, worker) VALUES ('given', 'iad-2'), ('owned', 'iad-2')"]);
  await fleet.untilEqual("iad");
  const body = [
    ...["claimed-1", "claimed-2", "owned"].map((key) => ({ table: "jobs", key, claim: true })),
    { table: "jobs", key: "given", to: "iad-3" },
    { table: "volumes", key: ["claimed", 1], claim: true },
  ];
  await client(1).request("/v1/handoffs", { method: "POST", body });
  const claims = (await eventsOf(fleet, "iad")).filter(({ action }) => action === "claim");
  expect(claims.map(({ subject, detail }) => `${subject}: ${detail}`).sort()).toEqual([
    "jobs: 2 rows",
    "volumes: 1 rows",
  ]);
});

describe("the command line", () => {
  test("hands a row over through the agent of its owner, and reports a conflict at any other agent", async () => {
    await client(0).transact([
      "INSERT INTO jobs (id, worker) VALUES ('cli', 'iad-1')",
      "INSERT INTO volumes VALUES ('h', 1, 'iad-1')",
    ]);
    await fleet.untilEqual("iad");
    const given = await fleet.patina("handoff", "jobs", "cli", "--to", "iad-3", "--region", "iad", "-o", "json");
    expect(JSON.parse(given.stdout)).toMatchObject({
      rows: [{ table: "jobs", key: ["cli"], owner: "iad-3", epoch: 1 }],
    });
    await fleet.untilEqual("iad");
    expect(await codeOf(write(0, "cli", 9))).toBe("not-owner");
    const refused = await fleet.patina(
      "handoff",
      "jobs",
      "cli",
      "--to",
      "iad-2",
      "--region",
      "iad",
      "--agent",
      "iad-1",
    );
    expect([refused.status, refused.stderr]).toEqual([6, expect.stringContaining("not-owner: jobs")]);
    const taken = await fleet.patina("handoff", "--claim", "jobs", "cli", "--region", "iad", "--agent", "iad-2");
    expect([taken.status, taken.stdout]).toEqual([0, expect.stringMatching(/cli\s+iad-2\s+2/)]);
    const pair = await fleet.patina("handoff", "volumes", "h,1", "--to", "iad-2", "--region", "iad");
    expect([pair.status, pair.stderr]).toEqual([0, ""]);
    await fleet.untilEqual("iad");
    const misspelt = await fleet.patina("handoff", "volumes", "h,1", "--to", "iad-22", "--region", "iad");
    expect([misspelt.status, misspelt.stderr]).toEqual([0, expect.stringContaining("no agent runs as worker iad-22")]);
    const usage = [
      ["handoff", "--claim", "jobs", "none", "--region", "iad"],
      ["handoff", "jobs", "cli", "--region", "iad"],
      ["handoff", "--claim", "notes", "n", "--region", "iad"],
    ];
    const statuses = await Promise.all(usage.map(async (args) => (await fleet.patina(...args)).status));
    expect(statuses).toEqual([3, 2, 2]);
  });

  test("lists no disputed rows in a healthy region", async () => {
    const { stdout } = await fleet.patina("handoff", "--list", "--region", "iad", "-o", "json");
    const { agents: reports } = JSON.parse(stdout) as { agents: object[] };
    expect(reports).toMatchObject(NAMES.map((name) => ({ agent: name, worker: name, doubtful: [], fenced: [] })));
  });
});

describe("killing an agent with SIGKILL during a hand-over", () => {
  test("leaves one owner that all agents agree on, and loses no acknowledged write", async () => {
    await client(0).transact(["INSERT INTO jobs (id, worker) VALUES ('m', 'iad-1')"]);
    await fleet.untilEqual("iad");
    const counts = { handed: 0, kept: 0 };
    let owner = 0;
    for (const round of ROUNDS) {
      const target = (owner + 1 + (round % 2)) % 3;
      const victim = round % 4 < 2 ? owner : target;
      const { acknowledged, isHanded } = await handOverAndKill(owner, target, victim, round);
      await start(nameOf(victim));
      await fleet.untilEqual("iad");
      const states = await Promise.all(NAMES.map((_, i) => jobAt(i, "m")));
      const [worker, n] = must(states[0], "the job");
      for (const state of states) expect(state).toEqual([worker, n]);
      expect(Number(n)).toBeGreaterThanOrEqual(acknowledged);
      if (isHanded) expect(worker).toBe(nameOf(target));
      expect([nameOf(owner), nameOf(target)]).toContain(worker);
      counts[worker === nameOf(target) ? "handed" : "kept"]++;
      owner = NAMES.indexOf(String(worker));
      const codes = await Promise.all(NAMES.map((_, i) => codeOf(write(i, "m", Number(n) + 1 + i))));
      expect(codes).toEqual(NAMES.map((name) => (name === worker ? "ok" : "not-owner")));
      await fleet.untilEqual("iad");
    }
    process.stdout.write(`owners: ${JSON.stringify(counts)} of ${ROUNDS.length} hand-overs with a kill\n`);
    expect(counts.handed).toBeGreaterThan(0);
  });
});

/** The owner writes continuously and hands the row over. At about that moment, the victim is killed. */
async function handOverAndKill(
  owner: number,
  target: number,
  victim: number,
  round: number,
): Promise<{ acknowledged: number; isHanded: boolean }> {
  let acknowledged = round * 1000;
  const writing = (async () => {
    for (let n = acknowledged + 1; n < (round + 1) * 1000; n++) {
      if ((await codeOf(write(owner, "m", n))) !== "ok") return;
      acknowledged = n;
    }
  })();
  await until("the owner writes", async () => acknowledged > round * 1000 + 10);
  const body = { table: "jobs", key: "m", to: nameOf(target) };
  const handing = codeOf(client(owner).request("/v1/handoffs", { method: "POST", body }));
  // In the first half of the rounds, the victim dies during the hand-over, and in the second half right after it.
  if (round >= 4) await handing;
  await fleet.host(nameOf(victim)).kill();
  const isHanded = (await handing) === "ok";
  await writing;
  return { acknowledged, isHanded };
}

describe("a worker that was cut off", () => {
  test("loses a row that was claimed meanwhile: its late write is rejected, and the agent reports that", async () => {
    await client(0).transact(["INSERT INTO jobs (id, worker) VALUES ('late', 'iad-1')"]);
    await fleet.untilEqual("iad");
    await fleet.host("iad-2").stop();
    await fleet.host("iad-3").stop();
    await write(0, "late", 66);
    await fleet.host("iad-1").kill();
    await start("iad-2", "iad-3");
    const { stdout } = await fleet.patina("handoff", "--claim", "jobs", "late", "--region", "iad", "--agent", "iad-2");
    expect(stdout).toMatch(/late\s+iad-2\s+1/);
    await start("iad-1");
    await fleet.untilEqual("iad");
    for (const i of [0, 1, 2]) expect(await jobAt(i, "late")).toEqual(["iad-2", 0]);
    const report = await client(0).request("/v1/handoffs");
    expect(report).toMatchObject({
      worker: "iad-1",
      fenced: [{ table: "jobs", key: ["late"], owner: "iad-2", epoch: 1 }],
    });
    const metrics = await must(agents()[0], "an agent").client.text("/metrics");
    expect(metrics).toContain('patina_fenced_writes_total{writer="self"} 1');
    const listed = await fleet.patina("handoff", "--list", "--region", "iad");
    expect(listed.stdout).toMatch(/iad-1\s+fenced\s+jobs\s+late\s+iad-2/);
  });
});
