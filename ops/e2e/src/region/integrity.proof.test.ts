/**
 * Finding damaged copies: changes that cannot be applied, rows that another program changed in the file, and agents that
 * differ. The bad changes come from a real member whose schema allows what the others refuse.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { digestsOf, doAllDigestsMatch } from "@patina/operator";
import { Database } from "@patina/sqlite";
import { CHECKOUT, type Fleet, type Host, expectWithin, until, untilEqual } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { listedPatina, startQuietFleet } from "../testing/fleets.ts";

const SCHEMA = join(CHECKOUT, "regional/schema/010-machines.sql");

let fleet: Fleet;
/** A member whose schema lacks the CHECK on a machine's state. No member should run with it, but one day one will. */
let peer: Host;
let patina: Fleet["patina"];

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 3 });
  patina = listedPatina(fleet);
  const loose = join(fleet.dir, "loose.sql");
  writeFileSync(loose, readFileSync(SCHEMA, "utf8").replace(/CHECK \(.*\)\),/, ","));
  peer = await fleet.add("iad", { settings: { "schema.paths": [loose], global: undefined } });
});

afterAll(async () => fleet.stop());

const agents = () => fleet.hosts("iad").filter((host) => host !== peer);
const agent = (i: number) => must(agents()[i], "an agent");
const client = (i: number) => agent(i).client;

interface Page {
  readonly changes: readonly {
    readonly origin: string;
    readonly version: number;
    readonly reason: string;
    readonly tables: readonly string[];
    readonly bytes: number;
  }[];
  readonly next: string | null;
}

const warningsOf = async (i: number): Promise<string> => {
  return ((await client(i).request<{ warnings?: string[] }>("/readyz")).warnings ?? []).join();
};
const quarantineOf = async (i: number, query = ""): Promise<Page> => client(i).request<Page>(`/v1/quarantine${query}`);

async function stateOf(id: string, i: number): Promise<unknown> {
  const { rows } = await client(i).query(["SELECT state FROM machines WHERE id = ?", [id]]);
  return rows[0]?.[0];
}

/** Changes an agent's file from this process, as another program would. */
function withFile<T>(path: string, work: (db: Database) => T): T {
  const db = new Database(path, { timeout: 5000 });
  try {
    return work(db);
  } finally {
    db.close();
  }
}

const execOn = (path: string, sql: string): void => withFile(path, (db) => void db.exec(sql));

describe("a change that cannot be applied", () => {
  test("is listed within a second, delays no other change, and leaves the last good row in place", async () => {
    await client(0).transact(["INSERT INTO machines (id, app, state) VALUES ('p1', 'poison', 'started')"]);
    await until("the peer has it", async () => {
      return (await peer.client.query("SELECT 1 FROM machines WHERE id = 'p1'")).rows.length === 1;
    });
    const { version } = await peer.client.transact(["UPDATE machines SET state = 'flying' WHERE id = 'p1'"]);
    await peer.client.transact(["INSERT INTO machines (id, app, state) VALUES ('p2', 'poison', 'started')"]);
    for (const i of [0, 1, 2]) {
      expectWithin(
        1000,
        await until("the change is quarantined", async () => (await quarantineOf(i)).changes.length === 1),
      );
      const [change] = (await quarantineOf(i)).changes;
      expect(change).toMatchObject({ version, tables: ["machines"] });
      expect(change?.reason).toContain("CHECK constraint failed: state IN");
      expectWithin(1000, await until("the next change is applied", async () => (await stateOf("p2", i)) === "started"));
      expect(await stateOf("p1", i)).toBe("started");
      await until("it is reported", async () => (await warningsOf(i)).includes("1 change of another agent cannot be"));
    }
    const { stdout } = await patina("apps", "explain", "poison");
    expect(stdout).toContain("quarantined change of poison in iad: CHECK constraint failed: state IN");
    expect((await patina("apps", "explain", "another")).stdout).not.toContain("quarantined change");
    await client(1).transact(["INSERT INTO machines (id, app, state) VALUES ('p3', 'poison', 'started')"]);
    expectWithin(
      1000,
      await until("writes of other members are applied", async () => (await stateOf("p3", 2)) === "started"),
    );
  });

  test("is listed also if its bytes are invalid, and later changes are still applied", async () => {
    await peer.stop();
    const { version } = (await quarantineOf(0)).changes[0] ?? { version: 0 };
    // Simulates a faulty codec: one more version of this member, whose bytes are not a change.
    execOn(
      join(peer.nodeDir, "state.db"),
      `INSERT INTO _patina_quarantine SELECT idx, head + 1, hlc, 'planted', x'ff00ff' FROM _patina_origins
         WHERE idx = (SELECT origin FROM _patina_log WHERE version = ${version} AND origin IN
           (SELECT idx FROM _patina_origins JOIN _patina_meta ON key = 'db' AND instr(origin, value) > 0) LIMIT 1);
       UPDATE _patina_origins SET head = head + 1 WHERE idx IN (SELECT origin FROM _patina_quarantine);`,
    );
    await peer.start();
    for (const i of [0, 1, 2]) {
      await until("both changes are quarantined", async () => (await quarantineOf(i)).changes.length === 2);
      const { changes, next } = await quarantineOf(i, "?limit=1");
      expect([changes.length, typeof next]).toEqual([1, "string"]);
      const rest = await quarantineOf(i, `?after=${next}`);
      expect(rest).toMatchObject({ changes: [{ tables: [], bytes: 3 }], next: null });
    }
  });

  test("can be retried from the command line, and leaves the quarantine once its row was overwritten", async () => {
    const list = await patina("quarantine", "list", "--region", "iad");
    expect(list.status).toBe(0);
    expect(list.stdout.match(/CHECK constraint failed/g)?.length).toBe(3);
    const retried = await patina("quarantine", "retry", "--region", "iad", "-o", "json");
    expect(retried.status).toBe(7);
    expect(JSON.parse(retried.stdout)).toMatchObject(Array(3).fill({ applied: 0, remaining: 2 }));
    await peer.client.transact(["UPDATE machines SET state = 'stopped' WHERE id = 'p1'"]);
    await until("the row moves on", async () => (await stateOf("p1", 1)) === "stopped");
    // The change that could not be applied is overwritten now, and leaves by itself. The invalid bytes stay.
    for (const i of [0, 1, 2]) {
      await until("the change leaves the quarantine", async () => (await quarantineOf(i)).changes.length === 1);
      expect((await quarantineOf(i)).changes).toMatchObject([{ bytes: 3 }]);
    }
    expect(await stateOf("p1", 1)).toBe("stopped");
    await expect(quarantineOf(0, "?limit=0")).rejects.toMatchObject({ code: "bad-request" });
    await expect(quarantineOf(0, "?after=x")).rejects.toMatchObject({ code: "bad-request" });
  });
});

describe("a discarded change", () => {
  test("disappears from every agent that had it, and the digests are equal", async () => {
    const { origin, version } = must((await quarantineOf(0)).changes[0], "what makes no sense");
    const discard = async (...more: string[]) => {
      return patina("quarantine", "discard", origin.slice(0, 8), ...more, "--region", "iad", "-o", "json");
    };
    const looked = await discard(String(version));
    expect([looked.status, JSON.parse(looked.stdout)]).toMatchObject([
      0,
      Array(3).fill({ found: true, discarded: false }),
    ]);
    expect((await quarantineOf(0)).changes.length).toBe(1);
    expect((await discard("x", "--yes")).status).toBe(2);
    const done = await discard(String(version), "--yes");
    expect([done.status, JSON.parse(done.stdout)]).toMatchObject([0, Array(3).fill({ found: true, discarded: true })]);
    for (const i of [0, 1, 2]) {
      expect(await quarantineOf(i)).toEqual({ changes: [], next: null });
      await until("nothing is reported any more", async () => (await warningsOf(i)) === "");
    }
    expect((await discard(String(version), "--yes")).status).toBe(3);
    const send = async (body: unknown) => client(0).request("/v1/quarantine/discards", { method: "POST", body });
    expect(await send({ origin, version })).toEqual({ discarded: false });
    await expect(send({ origin: "x", version })).rejects.toMatchObject({ code: "bad-request" });
    expect((await patina("verify", "--region", "iad")).status).toBe(0);
  });
});

interface Verdict {
  readonly clusters: readonly {
    readonly cluster: string;
    readonly equal: boolean;
    readonly differences?: { readonly sameHoldings: boolean; readonly buckets: readonly Place[] };
    readonly scrubs?: readonly { readonly agent: string; readonly findings: readonly Place[] }[];
  }[];
}

interface Place {
  readonly table: string;
  readonly bucket: number;
}

describe("patina verify", () => {
  const verify = async (...more: string[]) => {
    const { status, stdout, stderr } = await patina("verify", "--region", "iad", "-o", "json", ...more);
    if (stdout === "") throw new Error(stderr);
    return { status, ...must((JSON.parse(stdout) as Verdict).clusters[0], "a cluster") };
  };

  /** Runs the work while another client writes as fast as possible. */
  const whileWriting = async <T>(run: () => Promise<T>): Promise<T> => {
    let [isOver, written] = [false, 0];
    const writing = (async () => {
      while (!isOver) {
        await client(written % 2).transact([
          ["INSERT OR REPLACE INTO machines (id, app) VALUES (?, 'busy')", [`busy-${written++}`]],
        ]);
      }
    })();
    await until("writes go on", async () => written > 1);
    const before = written;
    const result = await run().finally(() => (isOver = true));
    await writing;
    expect(written).toBeGreaterThan(before + 1);
    return result;
  };

  test("finds nothing with --scrub in a healthy cluster", async () => {
    await untilEqual(agents());
    const { status, scrubs } = await verify("--scrub");
    expect([status, scrubs?.map(({ findings }) => findings)]).toEqual([0, [[], [], []]]);
  });

  test("finds nothing in a healthy cluster during writes", async () => {
    const { status, equal } = await whileWriting(() => verify());
    expect([status, equal]).toEqual([0, true]);
  });

  test("names the table and bucket of a row that another program changed, with --scrub", async () => {
    const path = join(agent(1).nodeDir, "state.db");
    execOn(path, "UPDATE _patina_rows_machines SET cpus = 99 WHERE id = 'p2'");
    expect((await verify()).status).toBe(0);
    const { status, scrubs } = await verify("--scrub");
    expect(status).toBe(7);
    const found = scrubs?.filter(({ findings }) => findings.length > 0);
    expect(found).toMatchObject([{ agent: agent(1).name, findings: [{ table: "machines" }] }]);
    const text = await patina("verify", "--region", "iad", "--scrub");
    const bucket = found?.[0]?.findings[0]?.bucket;
    expect(text.stdout).toContain(`${agent(1).name}: machines, bucket ${bucket}: rows do not match their digest`);
  });

  test("names the table and bucket in which agents with the same versions differ", async () => {
    const { name, nodeDir } = agent(2);
    await fleet.host(name).stop();
    const path = join(nodeDir, "state.db");
    const sumsOf = "SELECT sums FROM _patina_digests WHERE tbl = 'machines'";
    const sums = must(
      withFile(path, (db) => db.prepare<[], Buffer>(sumsOf).pluck().get()),
      "the sums",
    );
    const bucket = sums.findIndex((byte) => byte !== 0) >> 3;
    sums.writeBigUInt64LE(sums.readBigUInt64LE(bucket * 8) ^ 1n, bucket * 8);
    execOn(path, `UPDATE _patina_digests SET sums = x'${sums.toString("hex")}' WHERE tbl = 'machines'`);
    await fleet.host(name).start();
    await until(
      "the agent has the same versions as the others",
      async () => (await verify()).differences?.sameHoldings === true,
    );
    const { status, equal, differences } = await verify();
    expect([status, equal]).toEqual([7, false]);
    expect(differences?.buckets).toMatchObject([{ table: "machines", bucket }]);
    const text = await patina("verify", "--region", "iad");
    expect(text.stdout).toContain(`machines, bucket ${bucket} differs: ${agent(0).name} `);
    expect(text.stdout).toContain(`different from the majority: ${name}: --repair fixes`);
    const underWrites = await whileWriting(() => verify("--within", "1"));
    expect(underWrites.status).toBe(7);
    // During writes, other buckets may differ as well for the whole time, due to replication lag.
    expect(underWrites.differences?.buckets).toContainEqual(expect.objectContaining({ table: "machines", bucket }));
    const report = await client(2).request<{ buckets: object }>("/v1/digest?buckets=machines");
    expect(Object.keys(report.buckets)).toContain(String(bucket));
    await expect(client(2).request("/v1/digest?buckets=nothing")).rejects.toMatchObject({ code: "table-unknown" });
  });

  test("repairs rows that another program changed, deleted or inserted, and wrong digests, with --repair", async () => {
    const path = join(agent(1).nodeDir, "state.db");
    await client(0).transact([
      "INSERT INTO machines (id, app, state) VALUES ('r1', 'repair', 'started'), ('r2', 'repair', 'started')",
    ]);
    await until(
      "the rows have replicated",
      async () => (await client(1).query("SELECT 1 FROM machines WHERE app = 'repair'")).rows.length === 2,
    );
    execOn(path, "UPDATE _patina_rows_machines SET app = 'forged' WHERE id = 'r1'");
    execOn(path, "DELETE FROM _patina_rows_machines WHERE id = 'r2'");
    execOn(path, "INSERT INTO _patina_rows_machines (id, app) VALUES ('r3', 'slipped in')");
    const damaged = await verify("--scrub");
    // The last agent still has the wrong digest of the test before.
    expect(damaged.scrubs?.map(({ findings }) => findings.length > 0)).toEqual([false, true, true]);
    const { status, scrubs } = await verify("--repair");
    expect([status, scrubs?.map(({ findings }) => findings)]).toEqual([0, [[], [], []]]);
    const { rows } = await client(1).query(
      "SELECT id, app FROM machines WHERE id IN ('r1', 'r2', 'r3', 'p2') ORDER BY id",
    );
    expect(rows).toEqual(
      (await client(0).query("SELECT id, app FROM machines WHERE id IN ('r1', 'r2', 'r3', 'p2') ORDER BY id")).rows,
    );
    expect(doAllDigestsMatch(await digestsOf("iad", agents()))).toBe(true);
    await expect(
      client(1).request("/v1/repairs", { method: "POST", body: { table: "machines", bucket: 256 } }),
    ).rejects.toMatchObject({ code: "bad-request" });
  });
});
