/** Code that Patina's own lint rules must refuse, and similar code that they must accept. */

/** A `*` in the path stands for a name of its own. */
export type Example = readonly [path: string, text: string];

interface Examples {
  readonly sentence: string;
  readonly bad: readonly Example[];
  readonly good: readonly Example[];
}

const STORE = "packages/database/src/*.ts";
const GOSSIP = "packages/gossip/src/*.ts";
const TEST = "packages/database/src/*.test.ts";

export const EXAMPLES: readonly Examples[] = [
  {
    sentence: "a test waits for a condition for at least twenty seconds",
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
    bad: [
      [GOSSIP, `import { a } from "@patina/membership";`],
      ["regional/src/*.ts", `import { a } from "@patina/global";`],
      ["packages/checkpoint/src/*.ts", `export * from "@patina/sim";`],
      [STORE, `const a = await import("@patina/replication");`],
      ["packages/base/src/*.ts", `import type { Store } from "@patina/database";`],
      ["packages/unplaced/src/*.ts", `import { a } from "@patina/base";`],
      ["packages/api/src/*.ts", `import { a } from "@patina/cli";`],
      [STORE, `import "@patina/nowhere";`],
    ],
    good: [
      ["packages/replication/src/*.ts", `import { a } from "@patina/gossip";\nimport { b } from "@patina/membership";`],
      ["ops/cli/src/*.ts", `import { a } from "@patina/base";\nimport { b } from "@patina/regional/hosts";`],
    ],
  },
  {
    sentence: "pure packages import only pure packages",
    bad: [
      [GOSSIP, `import { createHash } from "node:crypto";`],
      [GOSSIP, `import { z } from "zod";`],
      ["packages/gossip/src/regional/*.ts", `import { readFileSync } from "node:fs";`],
      ["packages/replication/src/*.ts", `import type { Store } from "@patina/database";`],
      ["packages/replication/src/*.test.ts", `import { openStore } from "@patina/database";`],
    ],
    good: [
      ["packages/replication/src/*.ts", `import { a } from "@patina/base";\nimport { b } from "./b.ts";`],
      ["packages/gossip/src/*.test.ts", `import * as fc from "fast-check";\nimport { test } from "vitest";`],
    ],
  },
  {
    sentence: "another package is imported by its name, a neighbour by its file",
    bad: [
      [STORE, `import { a } from "@patina/base/testing";`],
      [STORE, `import { a } from "../../base/src/ids.ts";`],
      [STORE, `import { a } from "../../../ops/dev/tidy/layers.ts";`],
      [STORE, `import { a } from "./index.ts";`],
      [STORE, `import { a } from "@patina/database";`],
    ],
    good: [
      [STORE, `import { a } from "@patina/base";\nimport { b } from "./schema/parse.ts";`],
      ["packages/database/src/*.test.ts", `import { a } from "@patina/base/testing";`],
      ["ops/cli/src/commands/*.ts", `import { a } from "@patina/api/client";`],
    ],
  },
  {
    sentence: "only a tier's list names a feature",
    bad: [
      ["global/src/*.ts", `import { dns } from "@patina/features/dns";`],
      ["packages/features/src/dns/*.ts", `import { a } from "../consul/answers.ts";`],
      ["packages/features/src/*.ts", `export { a } from "./consul/answers.ts";`],
    ],
    good: [
      ["global/src/features.ts", `export { dns } from "@patina/features/dns";`],
      ["packages/features/src/dns/*.ts", `import { a } from "../context.ts";\nimport { b } from "./b.ts";`],
    ],
  },
  {
    sentence: "one function says whether a member is up",
    bad: [["regional/src/*.ts", `const isUp = state === "alive";`]],
    good: [
      ["regional/src/*.ts", `const isUp = isUpFor("work", state);`],
      ["packages/membership/src/*.ts", `const isUp = state === "alive";`],
    ],
  },
  {
    sentence: "one table says what a replica may do",
    bad: [
      ["regional/src/*.ts", `const isFit = agent.hasSynced;`],
      ["global/src/*.ts", `const { staleSinceMs: since } = this.agent.freshness;`],
      ["global/src/*.ts", `const { database: { isComplete } } = daemon;`],
      ["regional/src/*.ts", `const isFit = replica.may("serve") && isFirst && !daemon.replica.is("stale");`],
    ],
    good: [
      ["regional/src/*.ts", `const isFit = replica.may("serve") && list.isComplete && !freshness.late.has(node);`],
      ["packages/replication/src/*.ts", `const isFit = agent.hasSynced;`],
    ],
  },
  {
    sentence: "stores of checkpoints are opened in one file",
    bad: [["ops/cli/src/*.ts", `import { openCheckpointStore } from "@patina/checkpoint";`]],
    good: [["packages/backup/src/store/open-store.ts", `import { openCheckpointStore } from "@patina/checkpoint";`]],
  },
  {
    sentence: "the product changes files through the durable helpers",
    bad: [
      [STORE, `import { renameSync } from "node:fs";`],
      [STORE, `import { writeFile as put } from "node:fs/promises";`],
      [STORE, `import { openSync } from "fs";\nopenSync(path, "w");`],
      [STORE, `import * as fs from "node:fs";`],
      [STORE, `import { promises } from "node:fs";`],
      [STORE, `const fs = await import("node:fs");`],
      ["ops/cli/src/*.ts", `import { mkdirSync } from "node:fs";`],
      ["packages/restore/src/undo/past.ts", `import { rmSync, writeFileSync } from "node:fs";`],
      ["packages/backup/src/remove-gently.ts", `import { readFileSync } from "node:fs";`],
    ],
    good: [
      [STORE, `import { openSync, readFileSync } from "node:fs";\nopenSync(path, "r");`],
      [TEST, `import { writeFileSync } from "node:fs";`],
      ["ops/bench/src/*.ts", `import { writeFileSync } from "node:fs";`],
      ["packages/system/src/durable-write.ts", `import { renameSync } from "node:fs";`],
    ],
  },
  {
    sentence: "no file uses a locale on import",
    bad: [
      [STORE, `const a = new Intl.NumberFormat("en-US");`],
      [STORE, `class A { static b = Intl.Collator(); }`],
      [STORE, `const a = LIMIT.toLocaleString("en-US");`],
    ],
    good: [[STORE, `let a: Intl.Collator;\nconst b = () => (a ??= new Intl.Collator());`]],
  },
  {
    sentence: "time is read in one file",
    bad: [
      [STORE, `const a = Date.now();`],
      [STORE, `const a = new Date();`],
      ["ops/cli/src/*.ts", `const a = performance.now();`],
      ["packages/daemon/src/*.ts", `const a = performance.timeOrigin;`],
      [STORE, `import { systemNow } from "@patina/system";`],
    ],
    good: [
      ["packages/system/src/clock.ts", `const a = Date.now();`],
      ["packages/daemon/src/*.ts", `import { systemNow } from "@patina/system";`],
      [STORE, `const a = new Date(wallMs).toISOString();\nconst b = "Date.now()";`],
      ["ops/bench/src/*.ts", `const a = performance.now();`],
    ],
  },
  {
    sentence: "chance is drawn in one file",
    bad: [
      [STORE, `const a = Math.random();`],
      [STORE, `const a = crypto.getRandomValues(b);`],
      [STORE, `import { randomBytes } from "node:crypto";`],
      ["ops/cli/src/*.ts", `const a = crypto.randomUUID();`],
      [STORE, `import { newSeed } from "@patina/system";`],
      ["packages/queries/src/engine/*.ts", `import { newSeed } from "@patina/system";`],
    ],
    good: [["packages/system/src/entropy.ts", `import { randomBytes } from "node:crypto";`]],
  },
  {
    sentence: "a test that runs a program is skipped where that is not installed",
    bad: [
      ["ops/cli/src/*.test.ts", `await runCommand("dig", ["@127.0.0.1"]);`],
      ["packages/database/src/testing/*.ts", `spawnSync("strace", ["-V"]);`],
      ["ops/cli/src/*.test.ts", `test("a", needs("curl"), () => {\n  execFileSync("jq", ["."]);\n});`],
    ],
    good: [
      ["ops/cli/src/*.test.ts", `test("a", needs("jq", "dig"), () => {\n  spawn("dig");\n});`],
      ["ops/cli/src/*.test.ts", `spawn("sh", ["-c", "true"]);\nspawn(process.execPath);`],
      ["ops/scenarios/src/real/sandbox/*.ts", `spawnSync("nft", ["-f", "-"]);`],
    ],
  },
  {
    sentence: "only comparisons with another program's recorded answers read files from beside the checkout",
    bad: [["ops/e2e/src/testing/*.ts", `join(CHECKOUT, "../shared/data/trace.csv");`]],
    good: [["ops/e2e/src/testing/consul-replay.ts", `join(CHECKOUT, "../shared/data/consul");`]],
  },
  {
    sentence: "better-sqlite3 is loaded in one place",
    bad: [[STORE, `import Database from "better-sqlite3";`]],
    good: [
      [STORE, `import { Database } from "@patina/sqlite";`],
      ["packages/sqlite/src/*.ts", `import Database from "better-sqlite3";`],
    ],
  },
  {
    sentence: "no test is disabled indirectly",
    bad: [
      [TEST, `test.concurrent.fails("a", b);`],
      [TEST, `const a = b ? test : test.skip;`],
      [TEST, `test.skipIf(a)("b", c);`],
    ],
    good: [[TEST, `test("b", needs("a"), c);\niterator.skip(1);`]],
  },
  {
    sentence: "libraries take their settings as arguments",
    bad: [[STORE, `const a = process.env["A"];`]],
    good: [["regional/src/main.ts", `const a = process.env["A"];`]],
  },
];
