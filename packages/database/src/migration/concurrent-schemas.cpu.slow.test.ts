/** Members drop, bring back and write the same column or table at the same time, and end in one state. */
import { afterAll, describe, expect, test } from "vitest";
import { type Beginning, COLUMN, SchemaWorld, type Subject, TABLE } from "../testing/schema-world.ts";
import { Scratch } from "../testing/scratch-database.ts";

const scratch = new Scratch("at-once");
afterAll(() => scratch.remove());

/** Two members have the subject with one row, and have hidden it. */
const HIDDEN = "text 0 · write 0 · deliver 0 1 · plain 0";

function beginningOf(subject: Subject, history: string): Beginning {
  const world = new SchemaWorld(subject, scratch, 2);
  world.run(history);
  world.settle();
  world.check();
  world.scrub();
  return world.close();
}

function play(subject: Subject, beginning: Beginning, history: string, members = 2): void {
  const world = new SchemaWorld(subject, scratch, members, beginning);
  world.run(history);
  world.settle();
  world.check();
  world.scrub();
  world.close();
}

const EITHER = [
  "drop 0 · text 1",
  "drop 0 · text 0 · text 1",
  "drop 0 · text 0 · number 1",
  "drop 0 · text 0 · write 0 · drop 1",
  "drop 0 · text 1 · write 1 · text 0",
  "drop 0 · sweep 0 · text 1 · deliver 1 0 · restart 0",
];

describe.each<[string, Subject, readonly string[]]>([
  ["column", COLUMN, [...EITHER, "write 0 · drop 1 · text 0", "drop 0 · update 1 · text 1 · text 0"]],
  ["table", TABLE, EITHER],
])("a hidden %s", (_, subject, histories) => {
  const hidden = beginningOf(subject, HIDDEN);

  test.each(histories)("is the same everywhere after %s", (history) => play(subject, hidden, history));

  test("is the same at a third member that starts with another's rows", () => {
    play(subject, hidden, "drop 0 · text 1 · snapshot 1 2 · tell 0 2", 3);
    play(subject, hidden, "drop 0 · text 0 · snapshot 0 2 · text 1 · write 1 · tell 1 2", 3);
  });

  test("keeps what two members write when both bring it back after a drop", () => {
    const dropped = beginningOf(subject, `${HIDDEN} · drop 0`);
    play(subject, dropped, "text 0 · write 0 · text 1");
    play(subject, dropped, "text 0 · tell 0 2 · write 2 · text 1 · tell 2 1", 3);
  });
});

test.each<[string, Subject, beginning: string, steps: string, depth: number, least: number]>([
  ["a hidden column", COLUMN, HIDDEN, "text drop write deliver", 3, 100],
  ["a hidden table", TABLE, HIDDEN, "text drop write deliver", 2, 10],
  ["a dropped column", COLUMN, `${HIDDEN} · drop 0`, "text write", 3, 30],
])("every short history of %s ends in one state", { timeout: 0 }, (what, subject, beginning, steps, depth, least) => {
  const start = beginningOf(subject, beginning);
  const histories = [""];
  for (const history of histories) {
    const world = new SchemaWorld(subject, scratch, 2, start);
    world.run(history);
    const done = history === "" ? [] : history.split(" · ");
    const next = world.choices().filter((step) => steps.includes(step.split(" ")[0] ?? ""));
    // The members are equal at first, so it is enough to begin at one of them.
    const apart = done.length === 0 ? next.filter((step) => step.endsWith("0")) : next;
    if (done.length < depth) histories.push(...apart.map((step) => [...done, step].join(" · ")));
    world.settle();
    world.check();
    world.close();
  }
  expect(histories.length).toBeGreaterThan(least);
  process.stdout.write(`small scope: ${histories.length} histories of ${what}\n`);
});
