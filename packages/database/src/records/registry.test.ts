/** Every row that a release has written belongs to one kind, and that kind writes the same bytes again. */
import { Database } from "@patina/sqlite";
import { expect, test } from "vitest";
import { SYSTEM_TABLES } from "../tables/system-tables.ts";
import { recordKindOf, RECORD_KINDS } from "./registry.ts";

/** As releases store them: the kind, its key, and its details. */
const RELEASED: readonly (readonly [kind: string, key: string, details?: string])[] = [
  ["member", "0a1b"],
  ["departure", "0a1b/gone", "left"],
  ["absentAtRestore", "0a1b/dropped"],
  ["event", "event/9f:1", '{"atMs":5,"action":"drain","subject":"iad-1","by":"operator"}'],
  ["eventEnd", "event/9f:1/done", '{"atMs":6,"detail":"3 rows"}'],
  [
    "outage",
    "event/outage/worker/9f",
    '{"names":["iad-1"],"away":[],"isStopped":false,"times":2,"firstMs":1,"downMs":5,"lastMs":6}',
  ],
  ["name", "0a1b"],
  ["formerName", "0a1b/rack/7"],
  ["drain", "drain", ""],
  ["shutdown", "shutdown", "0a1b"],
  ["removal", "removal", "0a1b,2c3d"],
  ["transfer", "transfer", "0a1b"],
  ["autoRemove", "auto-remove", "600"],
  ["localApp", "local-app/*-db", ""],
  ["localAppsAwaited", "local-apps-awaited", ""],
  ["tenure", "tenure/0a1b", "1700,1800"],
  ["absence", "absence/0a1b", '{"awayMs":7,"isRemoved":true,"droppedIn":2}'],
  ["clearing", "clearing/0a1b", ""],
  ["adoption", "adoption/0a1b", ""],
  ["drop", "dropped/0a1b:4", "0a1b AAAAAABB/+BB"],
  ["lateDeletion", "deleted/0a1b:5", '{"hashes":["BB/+BB"],"apps":["shop-*"]}'],
  ["schema", "3"],
  ["checkpoint", "verified"],
  ["move", "iad-1/file/a"],
  ["lease", "k8s:prod"],
  ["token", "00ff"],
  ["origin", "origin:00ff", '{"by":"operator","issuers":["cert:1"],"at":5}'],
  ["revocation", "revoked:host:iad:0a1b", '{"by":"operator","at":5}'],
  ["extension", "extended:00ff:900", '{"expiresMs":900,"at":5}'],
  ["joinToken", "join:00ff", '{"expiresMs":900,"networks":["10.0.0.0/8"],"authority":"2c3d","at":5}'],
  ["use", "used:cert:1:900", '{"kind":"certificate","id":"cert:1","name":"ci","fromMs":1,"endMs":900,"at":5}'],
  ["signer", "signer:0a1b", '{"url":"https://iad-1:8080"}'],
];

test("every kind has an example, and every table of the engine a kind", () => {
  expect(RELEASED.map(([kind]) => kind).sort()).toEqual(Object.keys(RECORD_KINDS).sort());
  const tables = new Set(Object.values(RECORD_KINDS).map(({ table }) => table));
  expect(tables).toEqual(new Set(SYSTEM_TABLES.map(({ name }) => name)));
});

const cases = RELEASED.map(([name, key, text]) => ({ name, key, text }));

test.each(cases)("a released record of the kind $name keeps its key and its bytes", ({ name, key, text }) => {
  const kind = RECORD_KINDS[name];
  expect(recordKindOf(kind?.table ?? "", key)).toBe(kind);
  expect(kind?.key.of(...(kind.key.partsIn(key) ?? []))).toBe(key);
  expect(kind?.details?.encode(kind.details.decode(text ?? ""))).toBe(text);
  expect(() => ["", "{", "null", "[1]"].map((bad) => kind?.details?.decode(bad))).not.toThrow();
});

test("the SQL of a kind selects its rows, and no others of its table", () => {
  const db = new Database(":memory:");
  for (const [name, { table, key }] of Object.entries(RECORD_KINDS)) {
    const rows = RELEASED.filter(([other]) => RECORD_KINDS[other]?.table === table);
    const matches = db.prepare(`SELECT 1 FROM (SELECT ? AS ${key.column}) WHERE ${key.sql}`);
    expect(rows.flatMap(([kind, id]) => (matches.get(id) === undefined ? [] : kind))).toEqual([name]);
  }
  db.close();
});
