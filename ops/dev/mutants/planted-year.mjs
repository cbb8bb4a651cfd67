/** Planted bugs for the four checks of a year. Each must fail the check that `complaint` names. */
const YEAR = "ops/scenarios/src/year/year.proof.test.ts";

export const PLANTED_YEAR = [
  {
    name: "year: an undo reports the last row of a batch, and does not write it",
    file: "packages/recovery/src/rewrite/at-agent.ts",
    from: "const writes = batch.rows.map((row): RowWrite => ({",
    to: "const writes = [...batch.rows.slice(0, 1), ...batch.rows.slice(0, -1)].map((row): RowWrite => ({",
    test: YEAR,
    complaint: /rows: \S+ lacks row/,
  },
  {
    name: "year: the followers of an app hear of no change",
    file: "packages/view/src/feed/feed.ts",
    from: "this.#topics.changed(app);",
    to: 'if (app !== "web") this.#topics.changed(app);',
    test: YEAR,
    complaint: /endpoints: \w+ of web at \S+: dead/,
  },
  {
    name: "year: a revoked certificate is accepted",
    file: "packages/api/src/access/identify.ts",
    from: "if (rules.isRevoked(id)) return",
    to: "if (rules.isRevoked(id) && node !== undefined) return",
    test: YEAR,
    complaint: /credentials: the revoked certificate at \S+ is accepted/,
  },
  {
    name: "year: status is green while an agent is cut off",
    file: "ops/cli/src/commands/status.ts",
    from: "problems.length > 0)) process.exitCode",
    to: 'problems.some((text) => text.includes("does not answer")))) process.exitCode',
    test: YEAR,
    complaint: /status: it is green/,
  },
];
