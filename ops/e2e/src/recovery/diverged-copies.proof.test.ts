/**
 * An agent whose copy was changed behind its back: the cluster takes no checkpoint of copies that differ, and a checkpoint that was taken
 * meanwhile is recognized, and left out by a restore.
 */
import { copyFileSync, existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { must, parseHoldings } from "@patina/base";
import { type ObjectStore, openCheckpointStore, takeCheckpoint } from "@patina/checkpoint";
import { Database } from "@patina/sqlite";
import { ReplicatedDatabase, takeImage } from "@patina/database";
import { newBytes, newDbId } from "@patina/system";
import { type Fleet, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { SCHEDULED, startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 3 }, SCHEDULED);
});

afterAll(async () => fleet.stop());

const agents = () => fleet.hosts("iad");
const agent = (i: number) => must(agents()[i], "an agent");
const client = (i: number) => agent(i).client;
const put = async (i: number, id: string) =>
  client(i).transact([["INSERT OR REPLACE INTO machines (id, app) VALUES (?, 'a')", [id]]]);
const idsAt = async (i: number) => (await client(i).query("SELECT id FROM machines ORDER BY id")).rows.flat();
const newest = async () => {
  const { stdout } = await fleet.patina("checkpoint", "list", "--region", "iad", "-o", "json");
  return (JSON.parse(stdout) as { id: string; level: string }[]).at(-1);
};

/** Changes the digest that an agent's database has of its rows, as a damaged disk would. */
function alterCopy(i: number): void {
  const db = new Database(join(agent(i).nodeDir, "state.db"));
  try {
    const sums = must(
      db.prepare<[], Buffer>("SELECT sums FROM _patina_digests WHERE tbl = 'machines'").pluck().get(),
      "the sums",
    );
    const bucket = sums.findIndex((byte) => byte !== 0) >> 3;
    sums.writeBigUInt64LE(sums.readBigUInt64LE(bucket * 8) ^ 1n, bucket * 8);
    db.prepare("UPDATE _patina_digests SET sums = ? WHERE tbl = 'machines'").run(sums);
  } finally {
    db.close();
  }
}

test("no checkpoint is taken while copies differ, and a full one follows the repair", async () => {
  await put(0, "m1");
  await fleet.untilEqual("iad");
  await until("there is a checkpoint", async () => (await newest()) !== undefined, 60_000);
  await fleet.host("iad-3").stop();
  alterCopy(2);
  await fleet.host("iad-3").start();
  await until(
    "every agent sees that copies differ",
    async () => {
      const seen = await Promise.all([0, 1, 2].map((i) => agent(i).metric("patina_divergence_total")));
      return Math.min(...seen) > 0;
    },
    60_000,
  );
  const refused = await fleet.patina("checkpoint", "create", "--region", "iad");
  expect([refused.status, refused.stderr]).toEqual([7, expect.stringMatching(/^divergence: no checkpoint is taken/)]);

  const before = must(await newest(), "a checkpoint");
  expect((await fleet.patina("verify", "--region", "iad", "--repair")).status).toBe(0);
  await put(0, "m2");
  await until(
    "there is a new full checkpoint",
    async () => {
      const now = await newest();
      return now !== undefined && now.id > before.id && now.level === "base";
    },
    60_000,
  );
  expect((await fleet.patina("checkpoint", "verify", "latest", "--region", "iad")).stdout).toContain("whole");
});

test("a delta that does not follow from its parent is found, and a restore falls back to the one before", async () => {
  await fleet.untilEqual("iad");
  const good = await covering(["m1", "m2"]);
  for (const name of ["iad-1", "iad-2", "iad-3"]) await fleet.host(name).stop();
  alterCopy(0);
  fleet.host("iad-1").launch(); // Alone: no other copy shows that this one is wrong.
  await until(
    "it accepts writes",
    async () =>
      put(0, "m3").then(
        () => true,
        () => false,
      ),
    60_000,
  );
  await until(
    "it has taken a delta",
    async () => {
      const now = await newest();
      return now !== undefined && now.id > good && now.level !== "base";
    },
    60_000,
  );
  await fleet.host("iad-1").stop();

  const verified = await fleet.patina("checkpoint", "verify", "latest", "--region", "iad");
  expect([verified.status, verified.stdout]).toEqual([7, expect.stringContaining("its rows do not follow from")]);
  const restored = await fleet.patina("region", "restore", "--region", "iad", "--from", "latest", "--replace");
  expect(restored.stderr).toContain("cannot be restored: its rows do not follow from the checkpoint before");
  expect([restored.status, restored.stdout]).toEqual([0, expect.stringContaining("newer checkpoints are damaged")]);
  await fleet.startAgents();
  expect(await idsAt(0)).toEqual(["m1", "m2"]);
  expect(existsSync(join(agent(0).nodeDir, "state.db"))).toBe(true);
  await fleet.untilEqual("iad");
});

test("an agent that starts from the checkpoint of a copied node merges its rows with those of the members", async () => {
  const state = (i: number) => join(agent(i).nodeDir, "state.db");
  await fleet.host("iad-3").stop();
  const copy = join(fleet.dir, "copy.db");
  copyFileSync(state(2), copy);
  const { node } = await client(0).request<{ node: string }>("/v1/digest");
  await fleet.host("iad-3").start();
  await put(2, "m4");
  await fleet.untilEqual("iad");

  // The copy issues the same versions with another row, and further ones, so that its checkpoint counts as the most complete.
  await covering((await idsAt(0)).map(String));
  const objects = await openCheckpointStore(fleet.checkpoints, {
    wallMs: Date.now,
    keyFile: undefined,
    entropy: newBytes,
  });
  await fleet.host("iad-2").stop();
  await takeForged(objects, copy, node);
  rmSync(agent(1).nodeDir, { recursive: true });
  await fleet.host("iad-2").start();
  await fleet.untilEqual("iad", 60_000);
  expect(await idsAt(0)).toEqual(["forged", "m1", "m2", "m4"]);
});

async function takeForged(objects: ObjectStore, database: string, by: string): Promise<void> {
  const db = new Database(database, { readonly: true });
  const meta = (key: string) => String(db.prepare("SELECT value FROM _patina_meta WHERE key = ?").pluck().get(key));
  const [node, generation, schemaSql] = [meta("node"), Number(meta("generation")), meta("schema")];
  db.close();
  const forger = new ReplicatedDatabase({
    path: database,
    cluster: { name: "iad", generation },
    node,
    newDbId,
    schemaSql,
  });
  for (let cpus = 1n; cpus <= 50n; cpus++) {
    const [outcome] = forger.commit(
      [{ kind: "rows", rows: [{ table: "machines", values: { id: "forged", app: "a", cpus } }] }],
      Date.now(),
    );
    expect(outcome?.ok).toBe(true);
  }
  forger.close();
  const image = `${database}.image`;
  const { holdings, hlc, ...facts } = await takeImage(database, image);
  const origin = must(Object.keys(holdings)[0], "an origin");
  const takenAtMs = Math.floor(await objects.now());
  await takeCheckpoint({
    objects,
    cluster: "iad",
    path: image,
    facts: {
      ...facts,
      level: "base",
      parent: null,
      takenAtMs,
      by: { node: by, origin },
      app: "test",
      holdings: parseHoldings(holdings),
      hlc: BigInt(hlc),
    },
  });
}

/** Waits for a checkpoint with exactly these machines, and returns its id. */
async function covering(ids: readonly string[]): Promise<string> {
  const { digest } = await client(0).request<{ digest: string }>("/v1/digest");
  expect(await idsAt(0)).toEqual(ids);
  let found = "";
  await until(
    "a checkpoint has all rows",
    async () => {
      const { stdout } = await fleet.patina("checkpoint", "info", "latest", "--region", "iad", "-o", "json");
      const shown = JSON.parse(stdout) as { id: string; digest: string };
      found = shown.id;
      return shown.digest === digest;
    },
    60_000,
  );
  return found;
}
