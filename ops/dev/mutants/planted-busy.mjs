/** Planted bugs that make answers wait for other work, or reuse an answer that has changed. */
const SYNCS = "ops/e2e/src/region/slow-disk.proof.test.ts";

export const PLANTED_BUSY = [
  {
    name: "busy: overwritten rows cost an answer to a member nothing",
    file: "packages/database/src/log/extract.ts",
    from: "lookups: keys.length",
    to: "lookups: rows.length",
    test: "packages/database/src/log/extract.test.ts",
  },
  {
    name: "busy: the main thread syncs the file of followed apps",
    file: "regional/src/placement/followed-file.ts",
    from: "PRAGMA wal_autocheckpoint = 0; ",
    to: "",
    test: SYNCS,
  },
  {
    name: "busy: the main thread makes the first commit of a new log",
    file: "packages/daemon/src/maintenance/maintenance.worker.ts",
    from: "connection.transaction(dummyWrite).immediate();",
    to: "void dummyWrite;",
    test: SYNCS,
  },
  {
    name: "busy: a router gives a placement again although its rows have changed",
    file: "packages/placement/src/merge.ts",
    from: "fields.every((it) => placed[it] === other[it])",
    to: "placed.region === other.region",
    test: "ops/e2e/src/placement/shortcuts.slow.test.ts",
  },
];
