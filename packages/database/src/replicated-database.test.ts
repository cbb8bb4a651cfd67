/** The store end to end, on real files: what users see, what peers receive, and what a crash leaves. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AppError, type Change, heldVersions, Ranges, type SqlValue } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterEach, describe, expect, test } from "vitest";
import { defaultDatabaseLimits, type DatabaseLimits } from "./sqlite/limits.ts";
import { scrub } from "./check/scrub.ts";
import { ReplicatedDatabase } from "./replicated-database.ts";

const SCHEMA = `
-- @app app
CREATE TABLE machines (
  id TEXT NOT NULL PRIMARY KEY,
  app TEXT NOT NULL DEFAULT '',
  state TEXT NOT NULL DEFAULT 'created',
  cpus INTEGER NOT NULL DEFAULT 1,
  note TEXT
);
CREATE INDEX machines_app ON machines (app);
CREATE VIEW app_placement AS SELECT app, max(state = 'started') AS serving FROM machines GROUP BY app;
`;

const WALL = 1_790_000_000_000;
const dirs: string[] = [];
const open: ReplicatedDatabase[] = [];

interface Opening {
  readonly dir?: string;
  readonly schemaSql?: string;
  readonly cluster?: string;
  readonly limits?: DatabaseLimits;
}

function node(id: number, { dir, schemaSql = SCHEMA, cluster = "iad", limits }: Opening = {}): ReplicatedDatabase {
  const home = dir ?? mkdtempSync(join(tmpdir(), "patina-store-"));
  dirs.push(home);
  const database = new ReplicatedDatabase({
    path: join(home, "state.db"),
    cluster: { name: cluster, generation: 1 },
    node: id.toString(16).padStart(32, "0"),
    newDbId: () => id.toString(16).padStart(16, "a"),
    schemaSql,
    ...(limits === undefined ? {} : { limits }),
  });
  open.push(database);
  return database;
}

afterEach(() => {
  for (const database of open.splice(0)) database.close();
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true });
});

function exec(database: ReplicatedDatabase, sql: string, ...params: SqlValue[]): Change | undefined {
  const [outcome] = database.commit([{ kind: "statements", statements: [{ sql, params }] }], WALL);
  if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
  return outcome.change;
}

function codeOf(work: () => unknown): string {
  try {
    work();
  } catch (thrown) {
    return thrown instanceof AppError ? thrown.code : String(thrown);
  }
  return "nothing thrown";
}

const all = (database: ReplicatedDatabase): SqlValue[][] => database.read("SELECT * FROM machines ORDER BY id");

/** Sends everything that `from` holds, read back from its rows. */
function pull(from: ReplicatedDatabase, to: ReplicatedDatabase): void {
  for (const [origin, holding] of from.holdings()) {
    const { changes, empty } = from.extract(origin, heldVersions(holding), 1 << 30);
    to.apply(changes, [{ origin, versions: empty }]);
  }
}

describe("what users see", () => {
  test("SELECT * shows exactly the columns of the schema", () => {
    const database = node(1);
    exec(database, "INSERT INTO machines (id, app) VALUES ('m1', 'web')");
    expect(all(database)).toEqual([["m1", "web", "created", 1n, null]]);
  });

  test("INSERT without a column list, REPLACE, upsert, UPDATE with an alias and DELETE all work", () => {
    const database = node(1);
    exec(database, "INSERT INTO machines VALUES ('m1', 'web', 'started', 2, 'x'), ('m2', 'web', 'started', 2, NULL)");
    exec(database, "REPLACE INTO machines VALUES ('m1', 'api', 'stopped', 4, NULL)");
    exec(
      database,
      "INSERT INTO machines (id, cpus) VALUES ('m2', 8) ON CONFLICT (id) DO UPDATE SET cpus = excluded.cpus + machines.cpus",
    );
    exec(database, "UPDATE machines AS m SET note = m.app || '!' WHERE m.id = 'm1'");
    exec(
      database,
      "WITH gone AS (SELECT id FROM machines WHERE cpus = 10) UPDATE machines SET state = 'gone' WHERE id IN gone",
    );
    expect(all(database)).toEqual([
      ["m1", "api", "stopped", 4n, "api!"],
      ["m2", "web", "gone", 10n, null],
    ]);
    exec(database, "DELETE FROM main.machines WHERE id = 'm1'");
    expect(all(database).length).toBe(1);
  });

  test.each([
    ["DROP TABLE machines", "sql-not-allowed"],
    ["PRAGMA user_version = 3", "sql-not-allowed"],
    ["BEGIN", "sql-not-allowed"],
    ["SELECT 1", "sql-not-allowed"],
    ["UPDATE machines SET _patina_hlc = 9", "sql-not-allowed"],
    ["DELETE FROM _patina_origins", "sql-not-allowed"],
    ['UPDATE "_patina_rows_machines" SET app = 1', "sql-not-allowed"],
    ["INSERT OR ROLLBACK INTO machines (id) VALUES ('x')", "sql-not-allowed"],
    ["DELETE FROM machines RETURNING id", "sql-not-allowed"],
    ["DELETE FROM nothing", "sql-error"],
    ["INSERT INTO app_placement VALUES (1, 2)", "sql-error"],
    ["INSERT INTO machines (id) VALUES (NULL)", "sql-error"],
    ["INSERT INTO machines (id) VALUES ('a'); DELETE FROM machines", "sql-error"],
    ["INSERT INTO machines (id) VALUES ('a", "sql-error"],
  ])("%s is refused as %s and changes nothing", (sql, code) => {
    const database = node(1);
    expect(codeOf(() => exec(database, sql))).toBe(code);
    expect(all(database)).toEqual([]);
    expect(database.holdings().size).toBe(0);
  });
});

describe("versions", () => {
  test("a write that changes nothing creates no version, even a REPLACE with the same values", () => {
    const database = node(1);
    exec(database, "INSERT INTO machines (id, app) VALUES ('m1', 'web')");
    const digest = database.digest();
    expect(exec(database, "UPDATE machines SET app = 'web'")).toBeUndefined();
    expect(exec(database, "REPLACE INTO machines (id, app) VALUES ('m1', 'web')")).toBeUndefined();
    expect(exec(database, "DELETE FROM machines WHERE id = 'nobody'")).toBeUndefined();
    expect(database.holdings().get(database.origin)?.head).toBe(1);
    expect(database.digest()).toBe(digest);
  });

  test("a failed write is undone alone, and the other writes of its group get versions without a gap", () => {
    const database = node(1);
    const insert = (id: string | null) =>
      ({ kind: "statements", statements: [{ sql: "INSERT INTO machines (id) VALUES (?)", params: [id] }] }) as const;
    const outcomes = database.commit([insert("a"), insert(null), insert("b")], WALL);
    expect(outcomes.map((outcome) => (outcome.ok ? outcome.change?.version : outcome.error.code))).toEqual([
      1,
      "sql-error",
      2,
    ]);
    expect(all(database).map(([id]) => id)).toEqual(["a", "b"]);
  });

  test("a transaction or row that is too large has its own error code", () => {
    const database = node(1, { limits: { ...defaultDatabaseLimits, transactionRowsMax: 2, rowBytesMax: 100 } });
    expect(codeOf(() => exec(database, "INSERT INTO machines (id) VALUES (1), (2), (3)"))).toBe(
      "transaction-too-large",
    );
    expect(codeOf(() => exec(database, "INSERT INTO machines (id, note) VALUES (1, ?)", "x".repeat(200)))).toBe(
      "row-too-large",
    );
    expect(all(database)).toEqual([]);
  });

  test("only the rows that change count for a list, and the work ends at the first row beyond a limit", () => {
    const limits = { ...defaultDatabaseLimits, touchesMax: 5, transactionRowsMax: 2, transactionBytesMax: 1000 };
    const database = node(1, { limits });
    const put = (...all: Record<string, SqlValue>[]): string | undefined => {
      const rows = all.map((values) => ({ table: "machines", values }));
      const [outcome] = database.commit([{ kind: "rows", rows }], WALL);
      return outcome?.ok === false ? outcome.error.code : undefined;
    };
    // Whoever reaches this row reports another error.
    const notUnicode = { id: "z", note: "\ud800" };
    const [a, b, c] = [{ id: "a" }, { id: "b" }, { id: "c" }];
    expect(put(a, b, c, notUnicode)).toBe("transaction-too-large");
    expect(put({ id: "a", note: "x".repeat(1000) }, notUnicode)).toBe("transaction-too-large");
    expect([put(a, b), put(a, b, a, b, a, b, c)]).toEqual([undefined, undefined]);
  });

  test("the clock never goes back, neither with the wall clock nor after a restart", () => {
    const dir = mkdtempSync(join(tmpdir(), "patina-store-"));
    const database = node(1, { dir });
    const first = exec(database, "INSERT INTO machines (id) VALUES ('a')")?.hlc ?? 0n;
    database.close();
    open.splice(open.indexOf(database), 1);
    const again = node(1, { dir });
    const [outcome] = again.commit(
      [{ kind: "statements", statements: [{ sql: "INSERT INTO machines (id) VALUES ('b')", params: [] }] }],
      WALL - 3_600_000,
    );
    expect(outcome?.ok === true && outcome.change !== undefined && outcome.change.hlc > first).toBe(true);
    expect(again.origin).toBe(database.origin);
  });
});

describe("replication", () => {
  test("changes in any order, with duplicates, lead to equal rows and equal digests", () => {
    const [a, b, c] = [node(1), node(2), node(3)];
    const changes = [
      exec(a, "INSERT INTO machines (id, app) VALUES ('m1', 'web'), ('m2', 'web')"),
      exec(b, "INSERT INTO machines (id, app) VALUES ('m1', 'api')"),
      exec(a, "DELETE FROM machines WHERE id = 'm2'"),
      exec(b, "UPDATE machines SET cpus = 9007199254740993, note = 'é\u{1f600}'"),
    ] as Change[];
    a.apply([changes[3], changes[1]] as Change[]);
    b.apply([changes[2], changes[0], changes[2]] as Change[]);
    c.apply([...changes].reverse());
    c.apply(changes);
    expect(all(b)).toEqual(all(a));
    expect(all(c)).toEqual(all(a));
    expect(new Set([a.digest(), b.digest(), c.digest()]).size).toBe(1);
    expect(all(a)[0]?.[3]).toBe(9007199254740993n);
  });

  test("versions read back have the rows of the original changes, and overwritten versions are empty", () => {
    const [a, b] = [node(1), node(2)];
    exec(a, "INSERT INTO machines (id) VALUES ('x'), ('y')");
    for (let i = 0; i < 600; i++) exec(a, "UPDATE machines SET cpus = ? WHERE id = 'x'", BigInt(i + 2));
    exec(a, "DELETE FROM machines WHERE id = 'y'");
    pull(a, b);
    expect(all(b)).toEqual(all(a));
    expect(b.digest()).toBe(a.digest());
    expect(b.holdings()).toEqual(a.holdings());
  });

  test("a delete beats older writes that arrive later, and a newer insert beats the delete", () => {
    const [a, b] = [node(1), node(2)];
    const insert = exec(a, "INSERT INTO machines (id) VALUES ('x')") as Change;
    const remove = exec(a, "DELETE FROM machines") as Change;
    b.apply([remove]);
    b.apply([insert]);
    expect(all(b)).toEqual([]);
    const again = exec(b, "INSERT INTO machines (id, app) VALUES ('x', 'back')") as Change;
    a.apply([again]);
    expect(all(a)).toEqual(all(b));
    expect(a.digest()).toBe(b.digest());
  });

  test("a change that violates a constraint or is unreadable goes into quarantine, and the others are applied", () => {
    const strict = SCHEMA.replace(
      "cpus INTEGER NOT NULL DEFAULT 1",
      "cpus INTEGER NOT NULL DEFAULT 1 CHECK (cpus < 100)",
    );
    const [a, b] = [node(1), node(2, { schemaSql: strict })];
    const bad = exec(a, "INSERT INTO machines (id, cpus) VALUES ('big', 500)") as Change;
    const good = exec(a, "INSERT INTO machines (id) VALUES ('ok')") as Change;
    const garbage: Change = { ...good, version: 3, body: new Uint8Array([9, 9, 9]) };
    const outcome = b.apply([bad, good, garbage]);
    expect(outcome.quarantined.map(({ change }) => change.version)).toEqual([1, 3]);
    expect(all(b).map(([id]) => id)).toEqual(["ok"]);
    expect(b.holdings().get(a.origin)).toEqual({ head: 3, gaps: Ranges.empty });
    expect(scrub(rawOf(b))).toEqual([]);
  });

  test("a change of a newer schema is kept complete, and shown when the schema arrives", () => {
    const newer = SCHEMA.replace("note TEXT", "note TEXT, zone TEXT NOT NULL DEFAULT 'a'");
    const dir = mkdtempSync(join(tmpdir(), "patina-store-"));
    const [a, old] = [node(1, { schemaSql: newer }), node(2, { dir })];
    const change = exec(a, "INSERT INTO machines (id, zone) VALUES ('m', 'z')") as Change;
    const plain = exec(a, "INSERT INTO machines (id) VALUES ('n')") as Change;
    expect(old.apply([change, plain]).quarantined).toEqual([]);
    expect(old.comparableDigest()).toBe(a.digest());
    expect(old.extract(a.origin, Ranges.of(1, 2), 1 << 20).changes).toEqual([change, plain]);
    old.close();
    open.splice(open.indexOf(old), 1);
    const upgraded = node(2, { dir, schemaSql: newer });
    expect(all(upgraded)).toEqual(all(a));
    expect(upgraded.digest()).toBe(a.digest());
  });

  test("a write with the same stamp and other values wins on every node, and so does a later write without a stamp", () => {
    const [a, b] = [node(2), node(1)];
    const put = (database: ReplicatedDatabase, app: string, hlc: bigint) => {
      const row = { table: "machines", values: { id: "m", app }, stamp: { epoch: 1, hlc } };
      const [outcome] = database.commit([{ kind: "rows", rows: [row] }], WALL);
      return outcome?.ok === true ? (outcome.change as Change) : undefined;
    };
    const ahead = BigInt(WALL + 3_600_000) << 16n;
    const first = put(a, "first", ahead) as Change;
    b.apply([first]);
    const repaired = put(b, "repaired", ahead) as Change;
    a.apply([repaired]);
    expect(put(a, "repaired", ahead)).toBeUndefined();
    expect(all(a)).toEqual(all(b));
    const last = exec(a, "UPDATE machines SET app = 'last'") as Change;
    b.apply([last]);
    expect(all(b)[0]?.[1]).toBe("last");
    expect(a.digest()).toBe(b.digest());
  });

  test("rows with their own stamps are ordered by these, not by arrival", () => {
    const database = node(1);
    const put = (app: string, hlc: bigint, deleted = false) =>
      database.commit(
        [{ kind: "rows", rows: [{ table: "machines", values: { id: "m", app }, deleted, stamp: { epoch: 1, hlc } }] }],
        WALL,
      );
    put("new", 50n);
    put("old", 40n);
    expect(all(database)[0]?.[1]).toBe("new");
    put("", 60n, true);
    put("late", 55n);
    expect(all(database)).toEqual([]);
  });
});

test("an app's high-water mark counts only its own rows, deleted ones included", () => {
  const database = node(1);
  expect(database.apps.latestTimestamp("machines", "web")).toBe(0n);
  const first = exec(database, "INSERT INTO machines (id, app) VALUES ('m1', 'web')") as Change;
  exec(database, "INSERT INTO machines (id, app) VALUES ('m2', 'api')");
  expect(database.apps.latestTimestamp("machines", "web")).toBe(first.hlc);
  const gone = exec(database, "DELETE FROM machines WHERE app = 'web'") as Change;
  expect(database.apps.latestTimestamp("machines", "web")).toBe(gone.hlc);
});

test("sweeping dead keys from the log in slices does not change what is read back", () => {
  const [a, b] = [node(1), node(2)];
  const entries = (): number => Number(a.read("SELECT sum(count) FROM _patina_log")[0]?.[0]);
  exec(a, "INSERT INTO machines (id) VALUES ('x'), ('y'), ('gone')");
  exec(a, "DELETE FROM machines WHERE id = 'gone'");
  const bump = (i: number) => ({ sql: "UPDATE machines SET cpus = ? WHERE id = 'x'", params: [BigInt(i + 2)] });
  for (let i = 0; i < 12_000; i += 500) {
    const writes = Array.from({ length: 500 }, (_, k) => ({ kind: "statements", statements: [bump(i + k)] }) as const);
    a.commit(writes, WALL);
  }
  expect(entries()).toBe(12_004);
  let slices = 0;
  while (a.maintain(500)) slices++;
  expect(slices).toBeGreaterThan(20);
  expect(entries()).toBe(3);
  expect(a.read("SELECT count(*) FROM _patina_log")[0]?.[0]).toBe(3n);
  expect(a.maintain(500)).toBe(false);
  pull(a, b);
  expect(all(b)).toEqual(all(a));
  expect(b.digest()).toBe(a.digest());
  expect(b.holdings()).toEqual(a.holdings());
});

describe("the file", () => {
  test("adding a column changes no row and no digest, and creates no version", () => {
    const dir = mkdtempSync(join(tmpdir(), "patina-store-"));
    const database = node(1, { dir });
    exec(database, "INSERT INTO machines (id) VALUES ('m1')");
    const [digest, holdings] = [database.digest(), database.holdings()];
    database.close();
    open.splice(open.indexOf(database), 1);
    const wider = node(1, { dir, schemaSql: SCHEMA.replace("note TEXT", "note TEXT, zone TEXT DEFAULT 'z'") });
    expect(wider.digest()).toBe(digest);
    expect(wider.holdings()).toEqual(holdings);
    expect(all(wider)[0]).toEqual(["m1", "", "created", 1n, null, "z"]);
    expect(scrub(rawOf(wider))).toEqual([]);
  });

  test("refuses another cluster's file", () => {
    const dir = mkdtempSync(join(tmpdir(), "patina-store-"));
    node(1, { dir });
    expect(codeOf(() => node(1, { dir, cluster: "fra" }))).toBe("data-dir-foreign");
  });

  test("a scrub finds a row written around the engine", () => {
    const database = node(1);
    exec(database, "INSERT INTO machines (id) VALUES ('m1')");
    const raw = rawOf(database);
    expect(scrub(raw)).toEqual([]);
    raw.prepare("UPDATE _patina_rows_machines SET app = 'forged'").run();
    expect(scrub(raw).map(({ table }) => table)).toEqual(["machines"]);
    raw.close();
  });
});

function rawOf(database: ReplicatedDatabase): Database {
  const [row] = database.read("SELECT file FROM pragma_database_list WHERE name = 'main'");
  return new Database(String(row?.[0]));
}
