/** Planted bugs that give a statement another meaning than it has in SQLite. */
const DATABASE = "packages/database/src";
const LIKE_SQLITE = "packages/daemon/src/sql/like-sqlite.sized.slow.test.ts";
const QUICK_SIZE = { PATINA_TIERS: "quick,slow", PATINA_TEST_SEED: "1" };

export const PLANTED_STATEMENTS = [
  {
    name: "like SQLite: rowid in a subquery binds to the outer row",
    file: `${DATABASE}/declared/declared-schema.ts`,
    from: "if (!MAY_READ_ROWS.test(sql)) return;",
    to: "if (!MAY_READ_ROWS.test(sql) || /select.*(oid|rowid)/i.test(sql)) return;",
    test: LIKE_SQLITE,
    env: QUICK_SIZE,
    complaint: /other rows are stored:[^|]*SELECT \W?(rowid|oid|_rowid_)/i,
  },
  {
    name: "like SQLite: only the copy without row ids guards a statement",
    file: `${DATABASE}/declared/declared-schema.ts`,
    from: ".readsRowid(sql)) return;",
    to: '.readsRowid(sql) || sql !== "") return;',
    test: LIKE_SQLITE,
    env: QUICK_SIZE,
    complaint: /(other rows are stored|the results differ):[^|]*(rowid|oid)/i,
  },
  {
    name: "like SQLite: the type check changes which rows a SELECT selects",
    file: `${DATABASE}/write/typed-values.ts`,
    from: "(it) => it.source?.query ?? it).values()) {\n      const query = group[0]?.source?.query;",
    to: "(it) => it).values()) {\n      const query = group[1]?.source?.query;",
    test: LIKE_SQLITE,
    env: QUICK_SIZE,
    complaint: /other rows are stored:[^|]*INTO .*SELECT/,
  },
];
