/** Store suite, second part: forgotten deletions, baselines, hash chains and new ids. */
import { assert, type Heads } from "@patina/base";
import type { StorePort } from "../ports.js";
import { equal, equalStores, FAR, give, gone, made, rebuilt, row, type StoreCase } from "./store-suite.js";

/** Forgets deletions up to these versions at once, which a store normally does over time. */
function forgetDeletions(store: StorePort, heads: Heads): void {
  store.deletions.noteStable(heads, FAR, FAR);
  const swept = store as StorePort & { maintain?: (keysMax: number) => boolean };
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
      for (const store of [a, b]) forgetDeletions(store, new Map([[a.origin, removed.version]]));
      equal(a.deletions.forgotten(), new Map([[a.origin, removed.version]]), "what is forgotten");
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
    sentence: "finds rows of other members by timestamp, and keeps its baseline over a restart",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      made(b, row("own", "1"));
      assert(!b.deletions.hasRowsUpTo(FAR), "no row of others");
      const change = made(a, row("k", "1"));
      give(b, change);
      equal([b.deletions.hasRowsUpTo(change.hlc - 1n), b.deletions.hasRowsUpTo(change.hlc)], [false, true], "its row");
      equal(b.deletions.baseline, undefined, "no baseline");
      b.deletions.noteBaseline(new Map([[a.origin, 7]]));
      const again = subject.reopen(b);
      equal([...(again.deletions.baseline ?? [])], [[a.origin, 7]], "the baseline after a restart");
      again.deletions.noteBaseline(undefined);
      equal(subject.reopen(again).deletions.baseline, undefined, "no baseline any more");
    },
  },
];
