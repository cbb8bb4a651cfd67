/** Planted bugs in the treatment of keys that are equal without having the same bytes. */
const STORE = "packages/database/src";
const KEYS = `${STORE}/rows/equal-keys.test.ts`;
const HISTORIES = "ops/e2e/src/region/equal-keys.sized.cpu.slow.test.ts";

export const PLANTED_KEYS = [
  {
    name: "equal keys: a statement changes the spelling of a key in the table",
    file: `${STORE}/write/captured-writes.ts`,
    from: "!isSameSpelling(written.keyBytes, keyBytes)) rows.respell(key);",
    to: "!isSameSpelling(written.keyBytes, keyBytes)) void key;",
    test: KEYS,
  },
  {
    name: "equal keys: a row is found under its column's collation",
    file: `${STORE}/rows/key-sql.ts`,
    from: '?? "?"} COLLATE BINARY`',
    to: '?? "?"}`',
    test: KEYS,
  },
  {
    name: "equal keys: a merge removes a row that the peer spells differently",
    file: `${STORE}/merge/merges.ts`,
    from: "add(table, keyIdentity(key), origin",
    to: "add(table, key, origin",
    test: KEYS,
  },
  {
    name: "equal keys: the repair discards a row without saving it",
    file: `${STORE}/key-repair/duplicates.ts`,
    from: "saveRow(scope, keyBytes, clock, encodeState(rows.table, values, unknownColumns));",
    to: "void [encodeState, unknownColumns];",
    test: HISTORIES,
  },
];
