/** Planted bugs that let one bad item hold up or drop others. */
const API = "packages/api/src/bodies";
const IMPORT = "packages/importer/src";
const AUTHORITIES = "packages/security/src/requests/authorities";

export const PLANTED_BAD_ITEMS = [
  {
    name: "weights: a zero gives a canary the default weight",
    file: "packages/consul-protocol/src/weights.ts",
    from: "return { weight: WEIGHTS.min, warning };",
    to: "return { warning };",
    test: "packages/consul-protocol/src/service.test.ts",
  },
  {
    name: "a load that continues drops the rows after an invalid one",
    file: `${API}/bulk-load.ts`,
    from: "this.#skipLineOrThrow(atLine(row.line, outcome.error, row.write));",
    to: "return this.#skipLineOrThrow(atLine(row.line, outcome.error, row.write));",
    test: `${API}/bulk-load.test.ts`,
  },
  {
    name: "a line that is too long takes the following lines with it",
    file: `${API}/ndjson-lines.ts`,
    from: "if (isDropping) isDropping = false;",
    to: "if (isDropping) continue;",
    test: `${API}/bulk-load.test.ts`,
  },
  {
    name: "a quote that is not closed takes the following records with it",
    file: `${IMPORT}/csv-records.ts`,
    from: 'if (close === -1) return this.#isLastChunk ? { problem: "a quote is not closed" } : "incomplete";',
    to: "if (close === -1) close = bytes.length;",
    test: `${IMPORT}/csv-records.test.ts`,
  },
  {
    name: "a change that cannot be applied holds up its writer's next ones",
    file: "packages/database/src/apply/remote-applier.ts",
    from: "refusal?.isDeferred === true",
    to: "refusal !== undefined",
    test: "packages/database/src/proof/bad-changes.cpu.slow.test.ts",
  },
  {
    name: "an invalid authority file ends the reading of the others",
    file: `${AUTHORITIES}.ts`,
    from: `    return \`\${path}: \${messageOf(thrown)}\`;`,
    to: "    throw thrown;",
    test: `${AUTHORITIES}.test.ts`,
  },
  {
    name: "an invalid entry drops all saved quarantined rows of a router",
    file: "global/src/index/saved-quarantine.ts",
    from: "    if (lost > 0)",
    to: "    if (lost > 0) return nothing;\n    if (lost > 0)",
    test: "global/src/index/memory-index.slow.test.ts",
  },
];
