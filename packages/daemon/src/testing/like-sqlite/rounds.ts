/** Feeds the comparison with generated requests. Each seed is one round, which starts from the same rows. */
import { Rng } from "@patina/base";
import { expect } from "vitest";
import { Comparison } from "./comparison.ts";
import { generate, refusalsOf } from "./generator.ts";
import type { Request } from "./request.ts";
import { FIRST_ROWS, SCHEMA } from "./schema.ts";
import type { Subject } from "./subjects.ts";
import { TRICKY_QUERIES, TRICKY_WRITES } from "./tricky-rules.ts";

/** A step has two ordinary transactions and a query, and one tricky statement of each kind. */
const STEPS_PER_ROUND = 6;
/** A run stops once it has found this many differences. */
const DIFFERENCES_MAX = 5;
/** One round in this many has live queries, for which each write has to wait. */
const LIVE_EVERY = 3;

/** What a run must have seen, so that it cannot pass by refusing everything or by changing nothing. */
const CLASSES = [
  "cheap write with rows",
  "costly write with rows",
  "query with rows",
  "live result changed",
  "same error",
];
const RULES = [
  "upsert",
  "selectRows",
  "joined",
  "groups",
  "limit",
  "ownersWrite",
  "year",
  "operand",
  "rowIdName",
  "readsSchema",
];

/**
 * Prints the counts, and fails if Patina differs from SQLite. `subject` must have the tables of `SCHEMA`. It takes
 * about fifteen rounds for every tricky statement to have its turn.
 */
export async function expectLikeSqlite(name: string, subject: Subject, rounds: number, firstSeed = 1): Promise<void> {
  const comparison = new Comparison(subject, SCHEMA);
  const { differences, counts, rulesAlike } = comparison;
  const found: string[] = [];
  for (let seed = firstSeed; seed < firstSeed + rounds && found.length < DIFFERENCES_MAX; seed++) {
    await playRound(comparison, subject, seed);
    found.push(...differences.splice(0).map((text) => `seed ${seed}: ${text}`));
    await comparison.reset();
  }
  const sorted = Object.entries({ different: 0, ...counts }).sort(([a], [b]) => (a < b ? -1 : 1));
  process.stdout.write(`${name}: ${sorted.map(([what, count]) => `${what} ${count}`).join(", ")}\n`);

  // Reports show only an error's first line, so that line names each difference with its first statement.
  const headline = found.map((text) => text.split("\n", 2).join(":")).join(" | ");
  if (found.length > 0) expect.fail([headline, ...found].join("\n"));
  const classes = [...CLASSES, ...refusalsOf(subject).map((kind) => `refused: ${kind}`)];
  const unseen = [...classes.filter((it) => !(it in counts)), ...RULES.filter((it) => !rulesAlike.has(it))];
  expect(unseen, "classes of requests that never occurred").toEqual([]);
}

async function playRound(comparison: Comparison, { dialect, worker }: Subject, seed: number): Promise<void> {
  const rng = new Rng(seed);
  const requests = (text: string, isFollowed = false): Request[] =>
    generate(rng, { dialect, worker, isFollowed }, text);
  const ordinary = (): string =>
    rng.pick(["{write}", "{write}", "{write};; {write}", "{write};; {write};; {write}"]) ?? "";
  const inTurn = (texts: readonly string[], turn: number): string => texts[turn % texts.length] ?? "";

  for (const text of FIRST_ROWS) await comparison.transact(requests(text));
  if (seed % LIVE_EVERY === 0) {
    const tricky = inTurn(TRICKY_QUERIES, seed / LIVE_EVERY);
    for (const request of requests(`{query};; {query};; ${tricky}`, true)) await comparison.follow(request);
  }
  for (let turn = seed * STEPS_PER_ROUND; turn < (seed + 1) * STEPS_PER_ROUND; turn++) {
    // A write before the tricky one shows that a refusal undoes the whole transaction. However, it could
    // leave an implicit row id in last_insert_rowid(), whose value the manual does not promise.
    const alone = inTurn(TRICKY_WRITES, turn);
    const tricky = rng.chance(0.25) && !alone.includes("last_insert_rowid") ? `{write};; ${alone}` : alone;
    for (const text of [tricky, ordinary(), ordinary()]) {
      await comparison.transact(requests(text));
      // The two sides may now hold other rows, and everything else would differ too.
      if (comparison.differences.length > 0) return;
    }
    for (const request of requests(`{query};; ${inTurn(TRICKY_QUERIES, turn)}`)) await comparison.query(request);
  }
}
