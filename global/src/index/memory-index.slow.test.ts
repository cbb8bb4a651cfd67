/** The map with real tables and files: invalid rows, switches, and rows that end the process. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { problemResponse } from "@patina/api";
import { partOf, type RowWrite } from "@patina/base";
import type { Answer, API } from "@patina/contract";
import { ReplicatedDatabase } from "@patina/database";
import { placementWrites, MemoryIndex } from "@patina/router";
import { Database } from "@patina/sqlite";
import { newDbId, newNodeId, systemNow } from "@patina/system";
import { createLogger } from "@patina/telemetry";
import { Hono } from "hono";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { INDEX } from "../tier.ts";
import { addAuditRoutes } from "./audit-routes.ts";
import { IndexRows } from "./index-rows.ts";
import { IndexLoader } from "./index-loader.ts";
import { RouterStateFiles } from "./memory-index-files.ts";
import * as fc from "fast-check";

const schemaSql = ["010-placements", "020-regions"]
  .map((name) => readFileSync(new URL(`../../schema/${name}.sql`, import.meta.url), "utf8"))
  .join("\n");
const log = createLogger("silent", "test");
let dir: string;
let database: ReplicatedDatabase;
let opened: { close: () => Promise<void> | void }[] = [];
let hlc = 1n;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-index-"));
  const cluster = { name: "global", generation: 1 };
  database = new ReplicatedDatabase({ path: join(dir, "state.db"), cluster, node: newNodeId(), newDbId, schemaSql });
});

afterEach(async () => {
  for (const each of opened) await each.close();
  opened = [];
  database.close();
  rmSync(dir, { recursive: true, force: true });
});

/** Starts a process with the present files and tables. It ends when it processes a given app, as a bug would cause. */
function start(endsOver?: string): {
  readonly memoryIndex: MemoryIndex;
  readonly files: RouterStateFiles;
  readonly told: string[];
} {
  const files = new RouterStateFiles(dir, log);
  opened.push(files);
  const told: string[] = [];
  const memoryIndex = new MemoryIndex({
    rows: new IndexRows(database),
    journal: files.journal,
    quarantine: files.quarantine,
    switches: () => files.switches,
    wallMs: () => systemNow().wallMs,
    onQuarantined: ({ region, reason }) => {
      told.push(`${region}: ${reason}`);
      files.saveQuarantineSoon();
    },
  });
  const indexLoader = new IndexLoader(memoryIndex);
  opened.push(indexLoader);
  files.onSwitched(() => indexLoader.reload());
  memoryIndex.follow((app) => {
    if (app === endsOver) throw new Error("the process ends here");
  });
  memoryIndex.reload();
  return { memoryIndex, files, told };
}

function write(memoryIndex: MemoryIndex | undefined, row: Omit<RowWrite, "stamp">): void {
  const { wallMs } = systemNow();
  const [outcome] = database.commit([{ kind: "rows", rows: [{ ...row, stamp: { epoch: 1, hlc: hlc++ } }] }], wallMs);
  if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
  memoryIndex?.onChanged(outcome.rows);
}

/** Writes rows with invalid names in SQL, since the engine refuses them. */
function damage(...apps: string[]): void {
  const db = new Database(join(dir, "state.db"));
  for (const app of apps) db.exec(`INSERT INTO _patina_rows_placements (app, region) VALUES (${app}, 'iad')`);
  db.close();
}

const placement = (app: string, cls: "serving" | "standby" = "serving", region = "iad"): Omit<RowWrite, "stamp"> => {
  return { table: "placements", values: { app, region, class: cls } };
};
const heartbeat = (apis: string): Omit<RowWrite, "stamp"> => {
  return { table: "regions", values: { region: "iad", generation: 1n, heartbeat_ms: 5n, apis } };
};
const classes = (memoryIndex: MemoryIndex, app: string): string[] =>
  memoryIndex.fib.lookup(app).map((route) => `${route.region} ${route.class}`);

test("is built from the tables, follows changes, and forgets deleted rows", () => {
  write(undefined, placement("web"));
  const { memoryIndex } = start();
  expect(classes(memoryIndex, "web")).toEqual(["iad serving"]);
  write(memoryIndex, placement("web", "standby", "fra"));
  expect(classes(memoryIndex, "web")).toEqual(["fra standby", "iad serving"]);
  write(memoryIndex, { ...placement("web"), deleted: true });
  expect(classes(memoryIndex, "web")).toEqual(["fra standby"]);
});

test("an invalid row is reported once, and the last valid one stays, also after a restart, until a valid one arrives", async () => {
  const first = start();
  write(first.memoryIndex, heartbeat('["http://good:1"]'));
  write(first.memoryIndex, heartbeat("[7]"));
  expect(first.memoryIndex.regions.get("iad")?.apis).toEqual(["http://good:1"]);
  expect(first.told).toHaveLength(1);
  await first.files.close();
  opened = [];
  const second = start();
  expect(second.memoryIndex.regions.get("iad")?.apis).toEqual(["http://good:1"]);
  expect(second.memoryIndex.quarantine.list()).toMatchObject([{ table: "regions", region: "iad" }]);
  write(second.memoryIndex, heartbeat('["http://better:1"]'));
  expect(second.memoryIndex.regions.get("iad")?.apis).toEqual(["http://better:1"]);
  expect(second.memoryIndex.quarantine.size).toBe(0);
});

test("random rows among valid ones are left out, and every valid one is in the map, however it is loaded", async () => {
  const odd: fc.Arbitrary<RowWrite["values"]> = fc.record({
    app: fc.oneof(
      fc.constantFrom("", ".", "..", "a\nb", "x".repeat(300)),
      fc.string({ unit: fc.constantFrom("x", "ü", "🚀", " ", "."), minLength: 256 }),
    ),
    region: fc.constantFrom("iad", "fra"),
    class: fc.constantFrom("serving", "standby"),
  });
  const elsewhere = fc.record({
    app: fc.constantFrom("web", "UPPER", "a.b", "🚀"),
    region: fc.constantFrom("", "IAD", "no region", "-"),
    class: fc.constant("serving"),
  });
  const property = fc.property(fc.array(fc.oneof(odd, elsewhere), { maxLength: 20 }), (values) => {
    const { memoryIndex } = start();
    const names = ["web", "UPPER", "a.b", "🚀", "last"];
    values.forEach((each, i) => {
      write(memoryIndex, { table: "placements", values: each });
      write(memoryIndex, placement(names[i % names.length] ?? ""));
    });
    for (const app of names) write(memoryIndex, placement(app));
    for (const map of [memoryIndex, start().memoryIndex]) {
      expect(map.fib.appsAfter("", Infinity).toSorted()).toEqual(names.toSorted());
      expect(names.every((app) => classes(map, app).join() === "iad serving")).toBe(true);
      const left = new Set(values.map(({ app, region }) => `${String(app)} ${String(region)}`));
      expect(new Set(map.quarantine.list().map(({ app, region }) => `${app} ${region}`))).toEqual(left);
    }
    for (const each of values) write(memoryIndex, { table: "placements", values: each, deleted: true });
    expect(memoryIndex.quarantine.size).toBe(0);
  });
  await fc.assert(property, { numRuns: 30 });
});

test("an invalid entry in the file of quarantined rows costs only that entry, and a damaged file no start", async () => {
  const first = start();
  write(first.memoryIndex, heartbeat('["http://good:1"]'));
  write(first.memoryIndex, heartbeat("[7]"));
  write(first.memoryIndex, placement(""));
  await first.files.close();
  opened = [];
  const path = join(dir, "map-quarantine.json");
  const saved = JSON.parse(readFileSync(path, "utf8")) as { rows: unknown[] };
  expect(saved.rows.length).toBe(2);
  writeFileSync(path, JSON.stringify({ ...saved, rows: [7, { table: "placements" }, ...saved.rows] }));
  expect(start().memoryIndex.regions.get("iad")?.apis).toEqual(["http://good:1"]);
  writeFileSync(path, "");
  const { memoryIndex } = start();
  expect(memoryIndex.quarantine.list().map(({ table }) => table)).toEqual(["regions", "placements"]);
});

test("a row that ended the process is skipped by later starts until it changes", () => {
  write(undefined, placement("other"));
  const first = start("web");
  expect(() => write(first.memoryIndex, placement("web", "standby"))).toThrow("the process ends here");
  for (let starts = 0; starts < 3; starts++) {
    const { memoryIndex } = start();
    expect(memoryIndex.quarantine.list()).toMatchObject([
      { app: "web", reason: "the process exited while applying this row" },
    ]);
    expect([classes(memoryIndex, "web"), classes(memoryIndex, "other")]).toEqual([[], ["iad serving"]]);
  }
  const { memoryIndex } = start();
  write(memoryIndex, placement("web", "serving"));
  expect([classes(memoryIndex, "web"), memoryIndex.quarantine.size]).toEqual([["iad serving"], 0]);
});

test("repeated starts find the row that ends the process among all others", () => {
  for (let i = 10; i < 40; i++) write(undefined, placement(`app-${i}`));
  expect(() => start("app-17")).toThrow("ends here"); // While loading all apps.
  expect(() => start("app-17")).toThrow("ends here"); // While loading this app alone.
  const { memoryIndex } = start("nothing any more");
  expect(memoryIndex.quarantine.list().map(({ app }) => app)).toEqual(["app-17"]);
  expect(memoryIndex.fib.size).toBe(29);
});

test("rows of a switched-off table stay as they were, even if deleted; switched on again, the map catches up", async () => {
  const { memoryIndex, files } = start();
  write(memoryIndex, placement("web"));
  write(memoryIndex, placement("db"));
  await files.setSwitches({ tables: [], origins: ["iad"], features: [] });
  write(memoryIndex, placement("web", "standby"));
  write(memoryIndex, { ...placement("db"), deleted: true });
  write(memoryIndex, placement("new"));
  write(memoryIndex, placement("web", "serving", "fra"));
  expect(classes(memoryIndex, "web")).toEqual(["fra serving", "iad serving"]);
  expect([classes(memoryIndex, "db"), classes(memoryIndex, "new")]).toEqual([["iad serving"], []]);
  await files.setSwitches({ tables: [], origins: [], features: [] });
  const routes = ["web", "db", "new"].map((app) => classes(memoryIndex, app));
  expect(routes).toEqual([["fra serving", "iad standby"], [], ["iad serving"]]);
});

test("a reload in steps neither loses nor reverts changes that happen between two steps", () => {
  const { memoryIndex } = start();
  const apps = Array.from({ length: 1300 }, (_, i) => `app-${String(i).padStart(4, "0")}`);
  for (const app of ["", ...apps])
    for (const region of ["fra", "iad"]) write(undefined, placement(app, "serving", region));
  damage("X'00ff'", "CAST(X'ff' AS TEXT)");
  const pieces = memoryIndex.reloadInSteps();
  let seen = 0;
  while (pieces.next().done !== true) {
    expect(
      memoryIndex.fib
        .appsAfter("", Infinity)
        .every((app) => classes(memoryIndex, app).length === 2 || ["app-0601", "app-1299"].includes(app)),
    ).toBe(true);
    if (seen++ > 0) continue;
    write(memoryIndex, { ...placement("app-0001"), deleted: true });
    write(memoryIndex, { ...placement("app-1299"), deleted: true });
    write(memoryIndex, placement("app-0002", "standby"));
    write(memoryIndex, placement("app-0600", "standby")); // On the next page.
    write(memoryIndex, { ...placement("app-0601"), deleted: true });
    expect(classes(memoryIndex, "app-0001").pop()).toBe("fra serving");
    write(memoryIndex, placement("app-0001"));
  }
  expect(seen).toBeGreaterThan(2);
  expect(memoryIndex.fib.size).toBe(apps.length);
  expect(memoryIndex.quarantine.list().map(({ app }) => app)).toEqual(["", "", "\ufffd", "\u0000\ufffd"]);
  expect(["app-0001", "app-0002", "app-0600", "app-0601", "app-1299"].map((app) => classes(memoryIndex, app))).toEqual([
    ["fra serving", "iad serving"],
    ["fra serving", "iad standby"],
    ["fra serving", "iad standby"],
    ["fra serving"],
    ["fra serving"],
  ]);
});

test("a region's rows come in pages, each row once, and no rows of other regions", async () => {
  for (const app of ["", "a", "b", "c", "d"]) write(undefined, placement(app, "standby", "iad"));
  for (const app of ["b", "bb"]) write(undefined, placement(app, "standby", "fra"));
  const rows = new IndexRows(database);
  const pages = [];
  for (let after: string | undefined; pages.length < 9;) {
    const page = (await rows.placementsOf("iad", after, 2)).map(({ app }) => String(app));
    if (page.length === 0) break;
    pages.push(page);
    after = page.at(-1);
  }
  expect(pages).toEqual([["", "a"], ["b", "c"], ["d"]]);
});

test("a reload removes apps whose rows disappeared unnoticed, however many", () => {
  const { memoryIndex } = start();
  for (let i = 0; i < 1200; i++) write(memoryIndex, placement(`app-${i}`));
  for (let i = 1; i < 1200; i++) write(undefined, { ...placement(`app-${i}`), deleted: true });
  const pieces = [...memoryIndex.reloadInSteps()];
  expect(pieces.length).toBeGreaterThan(2);
  expect(memoryIndex.fib.appsAfter("", Infinity)).toEqual(["app-0"]);
});

test("a reload that is requested during another one starts it again", async () => {
  const { memoryIndex } = start();
  for (let i = 0; i < 1100; i++) write(undefined, placement(`app-${i}`));
  const indexLoader = new IndexLoader(memoryIndex);
  const first = indexLoader.reload();
  while (memoryIndex.fib.size === 0) await new Promise((resolve) => setImmediate(resolve));
  expect(memoryIndex.fib.size).toBeLessThan(1100);
  write(undefined, placement("aaa")); // On a page that has already been read.
  await Promise.all([first, indexLoader.reload()]);
  expect(memoryIndex.fib.size).toBe(1101);
  write(undefined, placement("new"));
  await indexLoader.reload();
  expect(memoryIndex.fib.size).toBe(1102);
});

test("an operator can edit the file of switches, and invalid content changes nothing", async () => {
  const { files } = start();
  const path = join(dir, "switches.json");
  const switched = new Promise<void>((resolve) => files.onSwitched(async () => resolve()));
  writeFileSync(path, '{"features": ["probe"]}');
  await switched;
  expect(files.switches).toEqual({ tables: [], origins: [], features: ["probe"] });
  writeFileSync(path, '{"features": "all of them"}');
  const again = start();
  expect(again.files.switches.features).toEqual([]);
  expect(files.switches.features).toEqual(["probe"]);
});

test("the file works again after it was deleted and written with the same content", async () => {
  const { files } = start();
  const path = join(dir, "switches.json");
  const follows = async (...features: readonly string[]): Promise<void> => {
    await expect.poll(() => files.switches.features).toEqual(features);
  };
  writeFileSync(path, '{"features": ["probe"]}');
  await follows("probe");
  rmSync(path);
  await follows();
  writeFileSync(path, '{"features": ["probe"]}');
  await follows("probe");
});

test("a region gets only its own removed rows, in pages", () => {
  const withdraw = (app: string, region: string): void => {
    write(undefined, placement(app, "serving", region));
    write(undefined, { ...placement(app, "serving", region), deleted: true });
  };
  for (let i = 0; i < 5; i++) withdraw(`gone-${i}`, "iad");
  for (const region of ["fra", "miad", "iad-2"]) for (let i = 0; i < 20; i++) withdraw(`gone-${i}`, region);
  write(undefined, placement("there"));
  const read = vi.spyOn(database, "read");
  const pieces = [...new IndexRows(database).tombstonePages("iad", 2)].map((rows) => rows.map(({ app }) => app));
  expect(pieces).toEqual([["gone-0", "gone-1"], ["gone-2", "gone-3"], ["gone-4"]]);
  expect(read.mock.results.flatMap(({ value }) => value as unknown[])).toHaveLength(5);
});

test("a part with a row that the map has not taken has no sum, so that its border reads it", async () => {
  const { memoryIndex, files } = start();
  const unsummed = (): number[] =>
    memoryIndex.bucketChecksumsOf("iad", 8).flatMap((sum, part) => (sum === null ? part : []));
  for (const app of ["web", "db"]) write(memoryIndex, placement(app));
  write(memoryIndex, placement(".."));
  expect(unsummed()).toEqual([partOf("..") % 8]);
  write(memoryIndex, { ...placement(".."), deleted: true });
  await files.setSwitches({ tables: [], origins: ["iad"], features: [] });
  expect(unsummed()).toEqual([]);
  write(memoryIndex, placement("web", "standby"));
  write(memoryIndex, { ...placement("db"), deleted: true });
  expect(new Set(unsummed())).toEqual(new Set([partOf("web") % 8, partOf("db") % 8]));
  await files.setSwitches({ tables: [], origins: [], features: [] });
  expect(unsummed()).toEqual([]);
});

describe("the routes of an audit", () => {
  function routes(isLoaded = true): (path: string) => Promise<Answer<typeof API.listPlacementParts>> {
    const { memoryIndex } = start();
    const app = new Hono().onError((thrown) => problemResponse(thrown));
    const indexLoader = isLoaded ? { assertLoaded: () => undefined } : new IndexLoader(memoryIndex);
    addAuditRoutes(app, { index: new IndexRows(database), memoryIndex, indexLoader });
    return async (path) => (await app.request(`/v1/placements/${path}`)).json() as never;
  }

  test("list the rows and removed rows of the wanted parts, each once, in pages of limited size", async () => {
    const apps = Array.from({ length: 1600 }, (_, i) => `${"x".repeat(200)}-${i}`);
    const rows = ["iad", "fra"].flatMap((region) => {
      return placementWrites(
        region,
        1,
        apps.map((app, i) => ({ app, class: i % 2 === 0 ? "serving" : undefined, highWater: 1n })),
      );
    });
    expect(database.commit([{ kind: "rows", rows }], systemNow().wallMs)).toMatchObject([{ ok: true }]);
    const get = routes();
    const read: string[] = [];
    for (let after: string | null = ""; after !== null;) {
      const page = await get(`parts?region=iad&count=4&wanted=1.3${after && `&after=${after}`}`);
      expect(JSON.stringify(page).length).toBeLessThan(INDEX.partBytesPerPage + 1000);
      read.push(...[...page.rows, ...(page.withdrawn ?? [])].map(({ app }) => app));
      after = page.next;
    }
    expect(read.toSorted()).toEqual(apps.filter((app) => partOf(app) % 2 === 1).toSorted());
  });

  test("give no sums before the map is loaded", async () => {
    expect(await routes(false)("sums?region=iad")).toMatchObject({ code: "not-ready" });
  });

  test.each(["sums?count=3", "sums?count=4096", "parts?count=2&wanted=2", "parts?wanted=", "parts?after=web"])(
    "refuse %s",
    async (path) => expect(await routes()(path)).toMatchObject({ code: "bad-request", hint: expect.any(String) }),
  );
});

test.each([
  ["'a' || char(31) || 'b'", "'iad'", "1"],
  ["'web'", "CAST('iad' AS BLOB)", "1"],
  ["'web'", "''", "1"],
  ["'web'", "'fra'", "'soon'"],
  ["'web'", "'fra'", "1.5"],
])("a load quarantines the row (%s, %s) with the stamp %s, and takes its neighbours", (app, region, stamp) => {
  const { memoryIndex } = start();
  for (const name of ["a", "web", "z"]) write(undefined, placement(name));
  const db = new Database(join(dir, "state.db"));
  const columns = "app, region, _patina_epoch, _patina_hlc";
  db.exec(`INSERT INTO _patina_rows_placements (${columns}) VALUES (${app}, ${region}, 1, ${stamp})`).close();
  memoryIndex.reload();
  expect(["a", "web", "z"].flatMap((name) => classes(memoryIndex, name))).toEqual(Array(3).fill("iad serving"));
  expect([memoryIndex.fib.size, memoryIndex.quarantine.size]).toEqual([3, 1]);
});
