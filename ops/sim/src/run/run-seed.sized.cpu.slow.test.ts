/** Runs are repeatable, bugs between agent and store are found, and failing plans are reduced. */
import type { DatabasePort } from "@patina/replication";
import {
  type Change,
  type EmptyVersions,
  type Heads,
  HeldTable,
  withVersions,
  type Holding,
  type Holdings,
  must,
  NO_HOLDING,
  Ranges,
  type Rng,
} from "@patina/base";
import { sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { planOf } from "../plan/plan.ts";
import { parsePlan } from "../plan/plan-text.ts";
import { shrinkFailure } from "./failure.ts";
import { runSeed } from "./run-seed.ts";
import type { WrapStore } from "../machine/process.ts";

test("the same seed gives the same trace", () => {
  for (const seed of sized([1], [1, 7, 42, 99])) expect(runSeed(seed).traceHash).toBe(runSeed(seed).traceHash);
  expect(runSeed(1).traceHash).not.toBe(runSeed(2).traceHash);
});

/** Passes every call to the store, except those that the bug overrides. */
function withBug(database: DatabasePort, bug: Partial<DatabasePort>): DatabasePort {
  return {
    get origin() {
      return database.origin;
    },
    renew: () => database.renew(),
    chains: database.chains,
    lineage: database.lineage,
    cluster: database.cluster,
    commit: bug.commit ?? ((writes, wallMs) => database.commit(writes, wallMs)),
    apply: bug.apply ?? ((changes, empties, owed) => database.apply(changes, empties, owed)),
    dependencies: bug.dependencies ?? (() => database.dependencies()),
    highWater: bug.highWater ?? (() => database.highWater()),
    held: database.held,
    holdings: bug.holdings ?? (() => database.holdings()),
    extract: bug.extract ?? ((origin, wanted, bytesMax) => database.extract(origin, wanted, bytesMax)),
    snapshot: bug.snapshot ?? ((after, bytesMax) => database.snapshot(after, bytesMax)),
    join: bug.join ?? ((changes, owed) => database.join(changes, owed)),
    quarantinedIn: bug.quarantinedIn ?? ((origin) => database.quarantinedIn(origin)),
    comparableDigest: bug.comparableDigest ?? (() => database.comparableDigest()),
    members: database.members,
    merges: database.merges,
    digest: () => database.digest(),
    get isComplete() {
      return database.isComplete;
    },
    get isDurable() {
      return database.isDurable;
    },
    makeDurable: bug.makeDurable ?? (() => database.makeDurable()),
    deletions: bug.deletions ?? database.deletions,
  };
}

/** Counts changes as held before they are committed, and sometimes fails to commit them. */
const holdingsBeforeCommit: WrapStore = (database, rng) => {
  const seen = new Map<string, Holding>();
  const holdings = (): Holdings => {
    const all = new Map(database.holdings());
    for (const [origin, holding] of seen) {
      if ((all.get(origin)?.head ?? 0) < holding.head) all.set(origin, holding);
    }
    return all;
  };
  const apply = (changes: readonly Change[], empties: readonly EmptyVersions[], owed: Heads) => {
    for (const { origin, version } of changes) {
      seen.set(origin, withVersions(holdings().get(origin) ?? NO_HOLDING, Ranges.of(version, version)));
    }
    return rng.chance(0.1)
      ? { applied: 0, quarantined: [], forked: [], rows: [], conflicts: [] }
      : database.apply(changes, empties, owed);
  };
  const held = new HeldTable();
  const get = (): HeldTable => {
    for (const [origin, holding] of holdings()) held.set(origin, holding);
    return held;
  };
  return Object.defineProperty(withBug(database, { apply, holdings }), "held", { get });
};

/** Declares versions empty whose rows are still needed. */
const emptyTooSoon: WrapStore = (database) =>
  withBug(database, {
    extract: (origin, wanted, bytesMax) => {
      const { changes, empty } = database.extract(origin, wanted, bytesMax);
      const [first, ...rest] = changes;
      if (first === undefined) return { changes, empty };
      return { changes: rest, empty: empty.union(Ranges.of(first.version, first.version)) };
    },
  });

/** Sometimes loses a change while applying it, but counts it as held. */
const tornApply: WrapStore = (database, rng: Rng) =>
  withBug(database, {
    apply: (changes, empties, owed) => {
      const torn = changes.filter(() => !rng.chance(0.05));
      const lost = changes.filter((change) => !torn.includes(change));
      const asEmpty = lost.map(({ origin, version }) => ({ origin, versions: Ranges.of(version, version) }));
      return database.apply(torn, [...empties, ...asEmpty], owed);
    },
  });

/** Forgets deletions as soon as this node holds them, without telling members that lack them. */
const forgetsTooSoon: WrapStore = (database) => {
  const { deletions } = database;
  return withBug(database, {
    makeDurable: () => {
      database.makeDurable();
      const heads = new Map([...database.holdings()].map(([origin, { head }]) => [origin, head]));
      deletions.startPurge(heads, database.highWater() + 1n, database.highWater() + 1n);
    },
    deletions: {
      startPurge: (heads, before, beforeIfMany) => deletions.startPurge(heads, before, beforeIfMany),
      latestPurgedVersions: () => new Map(),
      versionsHeldAtPurge: () => deletions.versionsHeldAtPurge(),
      areMany: () => deletions.areMany(),
      pause: () => deletions.pause(),
      noteCaughtUp: () => deletions.noteCaughtUp(),
      get horizon() {
        return deletions.horizon;
      },
    },
  });
};

const SEEDS = [1, 2, 3, 4, 5, 6, 7, 8];
const BUGS: [string, WrapStore][] = [
  ["holdings advanced before the commit", holdingsBeforeCommit],
  ["a version called empty that is not", emptyTooSoon],
  ["a change held but not applied", tornApply],
  ["a deletion forgotten too soon", forgetsTooSoon],
];

test.each(BUGS)("the checkers find a planted bug: %s", (_name, wrapStore) => {
  expect(SEEDS.some((seed) => runSeed(seed, { wrapStore }).problems.length > 0)).toBe(true);
});

test("a failing plan is reduced to the faults that it needs", () => {
  const wrapStore = tornApply;
  const isFailing = (seed: number): boolean =>
    planOf(seed).faults.length > 3 && runSeed(seed, { wrapStore }).problems.length > 0;
  const failed = runSeed(must(SEEDS.find(isFailing), "a failing seed"), { wrapStore });
  const { plan } = shrinkFailure(failed, wrapStore);
  expect(plan.faults.length).toBeLessThan(failed.plan.faults.length / 2);
  expect(plan.writes).toBeLessThan(failed.plan.writes);
  const again = runSeed(failed.seed, { plan: parsePlan(JSON.stringify(plan)), wrapStore });
  expect(again.problems.length).toBeGreaterThan(0);
});
