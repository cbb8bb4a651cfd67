/**
 * The rules for all source files. Each rule is also shown to catch bad examples. A failure lists `file:line` and the remedy.
 */
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { chanceComesFromEntropy, timeComesFromTheClock } from "./tidy/ambient.ts";
import { filesChangeDurably, needlessExceptions } from "./tidy/durable.ts";
import { twoWayFolders } from "./tidy/folders.ts";
import {
  importsPointDown,
  onlyListsNameFeatures,
  packagesAreImportedByName,
  pureImportsPure,
  sqliteIsLoadedInOnePlace,
  storesOpenInOneFile,
} from "./tidy/imports.ts";
import {
  filesOpenWithAComment,
  namesSaySomething,
  onlyTablesSkipFormatting,
  testFunctionsAreShort,
  testsAreNotDisabledIndirectly,
} from "./tidy/shape.ts";
import { livenessHasOneRule } from "./tidy/liveness.ts";
import { localesAreLoadedOnUse } from "./tidy/locales.ts";
import { testsBringTheirData, testsNeedTheirPrograms } from "./tidy/programs.ts";
import { missingReferences } from "./tidy/references.ts";
import { replicaHasOneState } from "./tidy/replica.ts";
import { parse, readSources, type Rule, type Source } from "./tidy/source.ts";
import { waitsArePatient } from "./tidy/waits.ts";

interface Held {
  readonly sentence: string;
  readonly rule: Rule;
  /** Examples `[path, text]` that each cause one finding. */
  readonly bad: readonly (readonly [path: string, text: string])[];
  /** Examples that cause none. */
  readonly good: readonly (readonly [path: string, text: string])[];
}

const STORE = "packages/database/src/commit.ts";
const GOSSIP = "packages/gossip/src/need.ts";
const line = "let a;\n";

const TEST = "packages/database/src/commit.test.ts";

const HOUSE_RULES: readonly Held[] = [
  {
    sentence: "a test waits for a condition for at least twenty seconds",
    rule: waitsArePatient,
    bad: [
      [TEST, `await until("it arrives", hasArrived, 1000);`],
      [TEST, `await expect.poll(count, { timeout: 5_000 }).toBe(1);`],
      [TEST, `await vi.waitFor(check);`],
      [TEST, `await vi.waitFor(check, { interval: 5 });`],
    ],
    good: [
      [TEST, `expectWithin(1000, await until("it arrives", hasArrived));`],
      [TEST, `await expect.poll(count).toBe(1);`],
      [TEST, `await vi.waitFor(check, 20_000);`],
    ],
  },
  {
    sentence: "imports point down the layers, never up or sideways",
    rule: importsPointDown,
    bad: [
      [GOSSIP, `import { a } from "@patina/membership";`],
      ["regional/src/main.ts", `import { a } from "@patina/global";`],
      ["packages/checkpoint/src/driver.ts", `export * from "@patina/sim";`],
      [STORE, `const a = await import("@patina/replication");`],
      ["packages/base/src/ids.ts", `type A = import("@patina/database").Store;`],
      ["packages/api/src/routes.ts", `import { a } from "@patina/cli";`],
      [STORE, `import "@patina/nowhere";`],
    ],
    good: [
      [
        "packages/replication/src/agent.ts",
        `import { a } from "@patina/gossip";\nimport { b } from "@patina/membership";`,
      ],
      ["ops/cli/src/main.ts", `import { a } from "@patina/base";\nimport { b } from "@patina/regional";`],
    ],
  },
  {
    sentence: "pure packages import only pure packages",
    rule: pureImportsPure,
    bad: [
      [GOSSIP, `import { createHash } from "node:crypto";`],
      [GOSSIP, `import { z } from "zod";`],
      ["packages/replication/src/agent.ts", `import type { Store } from "@patina/database";`],
      ["packages/replication/src/agent.test.ts", `import { openStore } from "@patina/database";`],
    ],
    good: [
      ["packages/replication/src/agent.ts", `import { a } from "@patina/base";\nimport { b } from "./b.js";`],
      ["packages/gossip/src/need.test.ts", `import * as fc from "fast-check";\nimport { test } from "vitest";`],
    ],
  },
  {
    sentence: "another package is imported by its name, a neighbour by its file",
    rule: packagesAreImportedByName,
    bad: [
      [STORE, `import { a } from "@patina/base/dist/ids.js";`],
      [STORE, `import { a } from "@patina/base/testing";`],
      [STORE, `import { a } from "../../base/src/ids.js";`],
      [STORE, `import { a } from "./index.js";`],
      [STORE, `import { a } from "@patina/database";`],
    ],
    good: [
      [STORE, `import { a } from "@patina/base";\nimport { b } from "./schema/parse.js";`],
      ["packages/database/src/commit.test.ts", `import { a } from "@patina/base/testing";`],
      ["ops/cli/src/commands/members.ts", `import { a } from "@patina/api/client";`],
    ],
  },
  {
    sentence: "only a tier's list names a feature",
    rule: onlyListsNameFeatures,
    bad: [
      ["global/src/config.ts", `import { dns } from "@patina/features/dns";`],
      ["packages/features/src/dns/feature.ts", `import { a } from "../consul/answers.js";`],
      ["packages/features/src/index.ts", `export { a } from "./consul/answers.js";`],
    ],
    good: [
      ["global/src/features.ts", `export { dns } from "@patina/features/dns";`],
      ["packages/features/src/dns/feature.ts", `import { a } from "../context.js";\nimport { b } from "./b.js";`],
    ],
  },
  {
    sentence: "one function says whether a member is up",
    rule: livenessHasOneRule,
    bad: [["regional/src/a.ts", `const isUp = state === "alive";`]],
    good: [
      ["regional/src/a.ts", `const isUp = isUpFor("work", state);`],
      ["packages/membership/src/a.ts", `const isUp = state === "alive";`],
    ],
  },
  {
    sentence: "one table says what a replica may do",
    rule: replicaHasOneState,
    bad: [
      ["regional/src/a.ts", `const isFit = agent.hasSynced;`],
      ["global/src/a.ts", `const { staleSinceMs: since } = this.#agent.freshness;`],
      ["global/src/a.ts", `const { database: { isComplete } } = daemon;`],
      ["regional/src/a.ts", `const isFit = replica.may("serve") && isFirst && !daemon.replica.is("stale");`],
    ],
    good: [
      ["regional/src/a.ts", `const isFit = replica.may("serve") && list.isComplete && !freshness.late.has(node);`],
      ["packages/replication/src/a.ts", `const isFit = agent.hasSynced;`],
    ],
  },
  {
    sentence: "stores of checkpoints are opened in one file",
    rule: storesOpenInOneFile,
    bad: [["ops/cli/src/main.ts", `import { openCheckpointStore } from "@patina/checkpoint";`]],
    good: [["packages/backup/src/store/open-store.ts", `import { openCheckpointStore } from "@patina/checkpoint";`]],
  },
  {
    sentence: "the product changes files through the durable helpers",
    rule: filesChangeDurably,
    bad: [
      [STORE, `import { renameSync } from "node:fs";`],
      [STORE, `import { writeFile as put } from "node:fs/promises";`],
      [STORE, `import { openSync } from "fs";\nopenSync(path, "w");`],
      [STORE, `import * as fs from "node:fs";`],
      [STORE, `import { promises } from "node:fs";`],
      [STORE, `const fs = await import("node:fs");`],
      ["ops/cli/src/main.ts", `import { mkdirSync } from "node:fs";`],
      ["packages/restore/src/undo/past.ts", `import { rmSync, writeFileSync } from "node:fs";`],
    ],
    good: [
      [STORE, `import { openSync, readFileSync } from "node:fs";\nopenSync(path, "r");`],
      [TEST, `import { writeFileSync } from "node:fs";`],
      ["ops/bench/src/main.ts", `import { writeFileSync } from "node:fs";`],
      ["packages/system/src/durable-write.ts", `import { renameSync } from "node:fs";`],
    ],
  },
  {
    sentence: "no file uses a locale on import",
    rule: localesAreLoadedOnUse,
    bad: [
      [STORE, `const a = new Intl.NumberFormat("en-US");`],
      [STORE, `class A { static b = Intl.Collator(); }`],
      [STORE, `const a = LIMIT.toLocaleString("en-US");`],
    ],
    good: [[STORE, `let a: Intl.Collator;\nconst b = () => (a ??= new Intl.Collator());`]],
  },
  {
    sentence: "time is read in one file",
    rule: timeComesFromTheClock,
    bad: [
      [STORE, `const a = Date.now();`],
      [STORE, `const a = new Date();`],
      ["ops/cli/src/main.ts", `const a = performance.now();`],
      ["packages/daemon/src/driver.ts", `const a = performance.timeOrigin;`],
      [STORE, `import { systemNow } from "@patina/system";`],
    ],
    good: [
      ["packages/system/src/clock.ts", `const a = Date.now();`],
      ["packages/daemon/src/driver.ts", `import { systemNow } from "@patina/system";`],
      [STORE, `const a = new Date(wallMs).toISOString();\nconst b = "Date.now()";`],
      ["ops/bench/src/main.ts", `const a = performance.now();`],
    ],
  },
  {
    sentence: "chance is drawn in one file",
    rule: chanceComesFromEntropy,
    bad: [
      [STORE, `const a = Math.random();`],
      [STORE, `const a = crypto.getRandomValues(b);`],
      [STORE, `import { randomBytes } from "node:crypto";`],
      ["ops/cli/src/main.ts", `const a = crypto.randomUUID();`],
      [STORE, `import { newSeed } from "@patina/system";`],
    ],
    good: [["packages/system/src/entropy.ts", `import { randomBytes } from "node:crypto";`]],
  },
  {
    sentence: "a test that runs a program is skipped where that is not installed",
    rule: testsNeedTheirPrograms,
    bad: [
      ["ops/cli/src/names.int.test.ts", `await runCommand("dig", ["@127.0.0.1"]);`],
      ["packages/database/src/testing/trace.ts", `spawnSync("strace", ["-V"]);`],
      ["ops/cli/src/names.int.test.ts", `test("a", needs("curl"), () => {\n  execFileSync("jq", ["."]);\n});`],
    ],
    good: [
      ["ops/cli/src/names.int.test.ts", `test("a", needs("jq", "dig"), () => {\n  spawn("dig");\n});`],
      ["ops/cli/src/names.int.test.ts", `spawn("sh", ["-c", "true"]);\nspawn(process.execPath);`],
      ["ops/scenarios/src/real/sandbox/command.ts", `spawnSync("nft", ["-f", "-"]);`],
    ],
  },
  {
    sentence: "only comparisons with another program's recorded answers read files from beside the checkout",
    rule: testsBringTheirData,
    bad: [["ops/e2e/src/testing/trace.ts", `join(CHECKOUT, "../shared/data/trace.csv");`]],
    good: [["ops/e2e/src/testing/consul-replay.ts", `join(CHECKOUT, "../shared/data/consul");`]],
  },
  {
    sentence: "only tables of data are exempt from formatting",
    rule: onlyTablesSkipFormatting,
    bad: [
      [STORE, "a(b); // prettier-ignore\n"],
      [STORE, "// oxfmt-ignore\nconst a = b(c);\n"],
    ],
    good: [[STORE, "// oxfmt-ignore\nconst SIZES: number[] = [\n  1, 2,\n];\n"]],
  },
  {
    sentence: "better-sqlite3 is loaded in one place",
    rule: sqliteIsLoadedInOnePlace,
    bad: [[STORE, `import Database from "better-sqlite3";`]],
    good: [
      [STORE, `import { Database } from "@patina/sqlite";`],
      ["packages/sqlite/src/index.ts", `import Database from "better-sqlite3";`],
    ],
  },
  {
    sentence: "a function in a test file has at most 70 lines",
    rule: testFunctionsAreShort,
    bad: [
      [TEST, `function a() {\n${line.repeat(70)}}`],
      [TEST, `class A {\n  b() {\n${line.repeat(70)}}\n}`],
      [TEST, `const a = () => {\n${line.repeat(70)}};`],
    ],
    good: [
      [TEST, `function a() {\n${line.repeat(68)}}`],
      ["packages/database/src/commit.test.ts", `describe("a", () => {\n${line.repeat(90)}});`],
    ],
  },
  {
    sentence: "a file is named after what is in it",
    rule: namesSaySomething,
    bad: [
      ["packages/database/src/utils.ts", ""],
      ["packages/database/src/types.ts", ""],
      ["packages/database/src/common/rows.ts", ""],
      ["packages/database/src/helpers.test.ts", ""],
    ],
    good: [["packages/database/src/column-types.ts", ""]],
  },
  {
    sentence: "a file opens with a comment",
    rule: filesOpenWithAComment,
    bad: [[STORE, `import { a } from "./a.js";\n/** Too late. */`]],
    good: [
      [STORE, `/** Why. */\nimport { a } from "./a.js";`],
      ["ops/cli/src/main.ts", `#!/usr/bin/env node\n// Why.\n`],
    ],
  },
  {
    sentence: "no test is disabled in a way that oxlint misses",
    rule: testsAreNotDisabledIndirectly,
    bad: [
      [TEST, `test.concurrent.fails("a", b);`],
      [TEST, `const a = b ? test : test.skip;`],
      [TEST, `test.skipIf(a)("b", c);`],
    ],
    good: [[TEST, `test("b", needs("a"), c);\niterator.skip(1);`]],
  },
];

const root = fileURLToPath(new URL("../..", import.meta.url));
const sources = readSources(root);

test("finds the source files", () => {
  expect(sources.map(({ path }) => path)).toContain("packages/base/src/ids.ts");
  expect(sources.filter(({ path }) => path.includes("node_modules") || path.includes("/dist/"))).toEqual([]);
});

test("a package references the packages that it imports", () => {
  expect(missingReferences(root, sources).join("\n")).toBe("");
  expect(missingReferences(root, [parse(GOSSIP, `import "@patina/database";`)])).toHaveLength(1);
});

test("every exception to the durable helpers is still needed", () => {
  expect(needlessExceptions(sources)).toEqual([]);
  expect(needlessExceptions([])).toContain("packages/system/src/durable-write.ts");
});

test("folders of a package do not import each other both ways", () => {
  expect(twoWayFolders(sources).join("\n")).toBe("");
  const file = (path: string, module: string): Source => parse(`packages/database/src/${path}`, `import "${module}";`);
  const there = file("rows/rows.ts", "../log/origins.js");
  expect(twoWayFolders([there, file("log/origins.ts", "../rows/codec.js")])).toHaveLength(1);
  expect(twoWayFolders([there, file("log/origins.test.ts", "../rows/codec.js")])).toEqual([]);
  expect(twoWayFolders([there, file("log/origins.ts", "../engine.js"), file("engine.ts", "./log/origins.js")])).toEqual(
    [],
  );
});

for (const { sentence, rule, bad, good } of HOUSE_RULES) {
  test(sentence, () => {
    expect(sources.flatMap((source) => complaints(rule, source)).join("\n")).toBe("");
  });

  test(`${sentence}: the rule can fail, and only where it should`, () => {
    for (const [path, text] of bad) expect(complaints(rule, parse(path, text)), text).toHaveLength(1);
    for (const [path, text] of good) expect(complaints(rule, parse(path, text)), text).toEqual([]);
  });
}

function complaints(rule: Rule, source: Source): string[] {
  return rule(source).map(({ line: at, say }) => `${source.path}:${at} ${say}`);
}
