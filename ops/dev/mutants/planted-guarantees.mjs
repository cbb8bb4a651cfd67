/** Planted bugs for the guarantees that no other list covers: ops/guide/reference/evidence.md. */
export const PLANTED_GUARANTEES = [
  {
    name: "backup: the regular check overlooks the chunks of a base",
    file: "packages/backup/src/schedule/quick-check.ts",
    from: "return firstFinding && ",
    to: 'return firstFinding?.object.includes("/img/") !== false ? undefined : ',
    test: "packages/restore/src/proof/damaged-objects.slow.test.ts",
  },
  {
    name: "traffic: a silent region never counts as lost",
    file: "packages/view/src/link/contact.ts",
    from: "if (nowMs - this.#unheardSinceMs < this.#config.lostAfterMs)",
    to: "if (nowMs - this.#unheardSinceMs < 1000 * this.#config.lostAfterMs)",
    test: "ops/e2e/src/placement/lost-region.timed.slow.test.ts",
    complaint: /not within .*: all answers are right/,
  },
  {
    name: "access: a reader may write",
    file: "packages/api/src/rights.ts",
    from: "LEVELS.indexOf(effectiveLevel) >= LEVELS.indexOf(right);",
    to: 'LEVELS.indexOf(effectiveLevel) >= LEVELS.indexOf(right === "write" ? "read" : right);',
    test: "ops/e2e/src/security/access.slow.test.ts",
  },
  {
    name: "power cut: a rename is not synced",
    file: "packages/system/src/durable-write.ts",
    from: "  syncToDisk(dirname(to));",
    to: "",
    test: "ops/e2e/src/hosts/power-cut-keys.network.proof.test.ts",
  },
  {
    name: "power cut: a certificate and its key are replaced one by one",
    file: "packages/system/src/files-together.ts",
    from: "changed.length > 1 &&",
    to: "changed.length < 0 &&",
    test: "ops/e2e/src/hosts/power-cut-keys.network.proof.test.ts",
  },
  {
    name: "power cut: history.db is never synced",
    file: "packages/features/src/history/journal.ts",
    from: "PRAGMA synchronous = NORMAL",
    to: "PRAGMA wal_autocheckpoint = 500",
    test: "ops/e2e/src/hosts/power-cut-data.network.proof.test.ts",
  },
  {
    name: "upgrade: probes get a format that the last release refuses",
    file: "packages/membership/src/message.ts",
    from: "const VERSION = 1;",
    to: "const VERSION = 2;",
    test: "ops/e2e/src/hosts/upgrade.timed.slow.test.ts",
    complaint: /not within .*: everyone knows everyone alive/,
  },
];
