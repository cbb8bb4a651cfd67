/**
 * Plays every state of every checkpoint scope on real databases and a real store, which takes about an hour of one core. The depths
 * are fixed, so a result means the same on any computer.
 */
import { thisPartOf } from "@patina/base/testing";
import { expect, test } from "vitest";
import { exploreCheckpoints } from "./explore-checkpoints.ts";
import { CHECKPOINT_SCOPES, historiesOf } from "./model.ts";

/** About a minute's work. */
const STATES_PER_TEST = 1500;

const SCOPES = Object.entries(CHECKPOINT_SCOPES).map(([name, scope]) => ({ name, histories: historiesOf(scope) }));
const BATCHES = SCOPES.flatMap(({ name, histories }) =>
  Array.from({ length: Math.ceil(histories.length / STATES_PER_TEST) }, (_, n) => {
    const start = n * STATES_PER_TEST;
    const batch = histories.slice(start, start + STATES_PER_TEST);
    return [`${name}: states ${start + 1} to ${start + batch.length}`, batch] as const;
  }),
);

test("the scopes have the sizes that `ops/sim/README.md` states", () => {
  const sizes = SCOPES.map(({ name, histories }) => {
    const depth = histories.reduce((most, { length }) => Math.max(most, length), 0);
    return `${name}: ${depth} steps, ${histories.length} states`;
  });
  expect(sizes).toEqual([
    "branches: 8 steps, 67330 states",
    "longcut: 9 steps, 2375 states",
    "emptystart: 6 steps, 4658 states",
    "access: 7 steps, 10806 states",
  ]);
});

test.each(thisPartOf(BATCHES))("%s", async (name, histories) => {
  const before = process.cpuUsage();
  const explored = await exploreCheckpoints(histories);
  const { user, system } = process.cpuUsage(before);
  process.stdout.write(`${name} took ${Math.round((user + system) / 1e6)} s of CPU time\n`);
  expect(explored).toMatchObject({ passed: histories.length, problems: [] });
});
