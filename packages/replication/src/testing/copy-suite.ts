/** Store suite, second part: forgotten deletions, merges, hash chains and new ids. */
import { assert, type Heads, Ranges } from "@patina/base";
import type { DatabasePort } from "../ports.ts";
import { equal, equalStores, FAR, give, gone, made, rebuilt, row, type StoreCase } from "./store-suite.ts";

/** Forgets deletions up to these versions at once, which a store normally does over time. */
function forgetDeletions(database: DatabasePort, heads: Heads): void {
  database.deletions.startPurge(heads, FAR, FAR);
  const swept = database as DatabasePort & { maintain?: (keysMax: number) => boolean };
  while (swept.maintain?.(1000) === true);
}

export const COPY_CASES: readonly StoreCase[] = [
  {
    sentence: "versions read back from rows omit rows with a forgotten deletion",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      give(b, made(a, row("k", "1"), row("l", "1"), row("m", "1")));
      const removed = made(a, gone("k"), gone("m"));
      give(b, removed);
      for (const database of [a, b]) forgetDeletions(database, new Map([[a.origin, removed.version]]));
      equal(a.deletions.latestPurgedVersions(), new Map([[a.origin, removed.version]]), "what is forgotten");
      assert(a.deletions.horizon >= removed.hlc, "a horizon that covers the deletion");
      for (const [n, from] of [
        [3, a],
        [4, b],
      ] as const)
        equal(subject.rows(rebuilt(from, subject.open(n), 1000)), ["l=1"], "rows");
    },
  },
  {
    sentence: "a renewed store issues versions under a new id and keeps those of the old one",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      const first = made(a, row("k", "1"));
      a.renew();
      const second = made(a, row("l", "2"));
      equal(
        [second.origin === first.origin, second.version, second.origin === a.origin],
        [false, 1, true],
        "the version",
      );
      equal([a.chains.own(1), a.chains.latest(a.origin)?.chain], [second.chain, second.chain], "the new chain");
      give(b, first, second);
      equalStores(subject, a, b);
      equalStores(subject, subject.reopen(a), b);
    },
  },
  {
    sentence:
      "knows the hash chain of its own versions after a restart, and that of others at their last applied version",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      const changes = ["1", "2", "3"].map((value) => made(a, row("k", value)));
      give(b, ...changes);
      const chains = changes.map(({ chain }) => chain);
      assert(new Set(chains).size === 3 && !chains.includes(undefined), "three chains");
      const again = subject.reopen(a);
      equal(
        [1, 2, 3, 4].map((version) => again.chains.own(version)),
        [...chains, undefined],
        "own chains",
      );
      equal(b.chains.latest(a.origin), { version: 3, chain: chains[2] }, "the link at a peer");
    },
  },
  {
    sentence: "a sweep removes only unmarked rows of the given versions, up to the horizon",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      made(b, row("own", "1"));
      const [kept, deleted, young] = [made(a, row("k", "1")), made(a, row("l", "1")), made(a, row("m", "1"))];
      give(b, kept, deleted, young);
      b.merges.mark([kept]);
      while (!b.merges.sweep(new Map([[a.origin, Ranges.of(1, 3)]]), deleted.hlc, 1).isDone);
      equal(subject.rows(b), ["k=1", "m=1", "own=1"], "rows");
      assert(b.merges.hasAllRows(), "a digest that matches the rows");
    },
  },
  {
    sentence: "keeps what a merged peer has forgotten over a restart, and stamps later writes above it",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      const horizon = made(a, row("k", "1")).hlc + 1000n;
      const upTo = (version: number): Heads => new Map([[a.origin, version]]);
      b.merges.finish(new Map([[a.origin, Ranges.of(1, 9)]]), { heads: upTo(5), horizon, settled: upTo(7) });
      const again = subject.reopen(b);
      equal(
        [...again.deletions.latestPurgedVersions(), ...again.deletions.versionsHeldAtPurge()],
        [...upTo(5), ...upTo(7)],
        "the versions",
      );
      assert(made(again, row("k", "2")).hlc > horizon, "a stamp above the horizon");
    },
  },
  {
    sentence: "a lost writer's row stays without its version, and its tombstone stays until that version arrives",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      const lost = made(a, row("k", "1"), row("l", "1"));
      b.join([lost], a.dependencies());
      equal([b.isComplete, b.merges.giveUp([a.origin]), b.isComplete], [false, true, true], "the state");
      assert(!b.holdings().has(a.origin), "no version of the lost writer");
      const stable = new Map([[b.origin, made(b, gone("k")).version]]);
      forgetDeletions(b, stable);
      give(b, lost);
      equal(subject.rows(b), ["l=1"], "rows");
      forgetDeletions(b, stable);
      equal([...b.deletions.latestPurgedVersions()], [...stable], "what is forgotten");
    },
  },
];
