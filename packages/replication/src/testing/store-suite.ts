/**
 * Test suite for every implementation of the store port. Each case throws if it fails. The table is `t (id TEXT NOT
 * NULL PRIMARY KEY, value TEXT NOT NULL DEFAULT '')`.
 */
import { assert, type Change, heldVersions, must, Ranges, type RowWrite, type WriteOutcome } from "@patina/base";
import type { DatabasePort } from "../ports.ts";

export interface StoreSubject {
  /** A new store of node `n`, in the same cluster as the others. */
  open(n: number): DatabasePort;
  /** The store after a restart of its process. The old object must not be used again. */
  reopen(database: DatabasePort): DatabasePort;
  /** The rows of `t` as `id=value`, sorted. */
  rows(database: DatabasePort): string[];
}

export interface StoreCase {
  readonly sentence: string;
  readonly run: (subject: StoreSubject) => void;
}

const WALL_MS = 1_790_000_000_000;
const HOUR_MS = 3_600_000;
export const FAR = BigInt(WALL_MS + HOUR_MS) << 16n;

export function equal(found: unknown, expected: unknown, what: string): void {
  const [a, b] = [textOf(found), textOf(expected)];
  assert(a === b, `${what}: found ${a}, expected ${b}`);
}

function textOf(value: unknown): string {
  return JSON.stringify(value, (_, it: unknown) => (typeof it === "bigint" ? `${it}n` : it)) ?? "undefined";
}

export const row = (id: string, value: string, more: Partial<RowWrite> = {}): RowWrite => ({
  table: "t",
  values: { id, value },
  ...more,
});
export const gone = (id: string, more: Partial<RowWrite> = {}): RowWrite => row(id, "", { deleted: true, ...more });

function put(database: DatabasePort, rows: readonly RowWrite[], wallMs = WALL_MS): Change | undefined {
  const outcome = must(database.commit([{ kind: "rows", rows }], wallMs)[0], "an outcome");
  assert(outcome.ok, "a write that succeeds");
  return outcome.change;
}

/** Commits a write that must change something. */
export const made = (database: DatabasePort, ...rows: RowWrite[]): Change => must(put(database, rows), "a change");
export const give = (database: DatabasePort, ...changes: Change[]): number =>
  database.apply(changes, [], new Map()).applied;
const held = (database: DatabasePort): string[] =>
  [...database.holdings()].map(([of, holding]) => `${of}:${heldVersions(holding).toString()}`).sort();

/** Asserts that all stores have the same rows, versions and digest. */
export function equalStores(subject: StoreSubject, first: DatabasePort, ...others: readonly DatabasePort[]): void {
  for (const other of others) {
    equal(subject.rows(other), subject.rows(first), "rows");
    equal(held(other), held(first), "holdings");
    equal(other.comparableDigest(), first.comparableDigest(), "digest");
  }
}

/** Fills a new store with everything read back from another, `bytesMax` at a time. */
export function rebuilt(from: DatabasePort, into: DatabasePort, bytesMax: number): DatabasePort {
  for (const [origin, holding] of from.holdings()) {
    for (let rest = heldVersions(holding); !rest.isEmpty;) {
      const { changes, empty } = from.extract(origin, rest, bytesMax);
      const answered = empty.union(Ranges.from(changes.map(({ version }) => [version, version] as const)));
      assert(!answered.isEmpty && answered.subtract(rest).isEmpty, "some of what was asked for, and nothing else");
      into.apply(changes, [{ origin, versions: empty }], from.dependencies());
      rest = rest.subtract(answered);
    }
  }
  return into;
}

/**
 * Merges a snapshot of one store into another, piece by piece, then marks the versions held at its beginning as held.
 */
function bootstrapped(
  from: DatabasePort,
  into: DatabasePort,
  bytesMax: number,
  between: () => void = () => undefined,
): void {
  const began = [...from.holdings()].map(([origin, holding]) => ({ origin, versions: heldVersions(holding) }));
  let after: Uint8Array | undefined;
  do {
    const { changes, next } = from.snapshot(after, bytesMax);
    const before = held(into);
    into.join(changes, from.dependencies());
    equal(held(into), before, "holdings while a snapshot is joined");
    after = next;
    between();
  } while (after !== undefined);
  into.apply([], began, new Map());
}

export const ROW_CASES: readonly StoreCase[] = [
  {
    sentence: "a write is visible, held, and gets one version and one timestamp",
    run: (subject) => {
      const database = subject.open(1);
      equal([database.holdings().size, database.highWater(), subject.rows(database)], [0, 0n, []], "a fresh store");
      const change = made(database, row("a", "1"), row("b", "2"));
      equal([change.origin, change.version], [database.origin, 1], "the change");
      equal(subject.rows(database), ["a=1", "b=2"], "rows");
      equal(held(database), [`${database.origin}:1`], "holdings");
      equal(database.highWater(), change.hlc, "high water");
    },
  },
  {
    sentence: "versions have no gaps, and timestamps rise even if the clock is set back or the process restarts",
    run: (subject) => {
      let database = subject.open(1);
      const changes: Change[] = [];
      for (const wallMs of [WALL_MS, WALL_MS - HOUR_MS, WALL_MS, WALL_MS, WALL_MS - 2 * HOUR_MS]) {
        changes.push(must(put(database, [row("a", String(changes.length))], wallMs), "a change"));
        database = subject.reopen(database);
      }
      equal(
        changes.map(({ version }) => version),
        [1, 2, 3, 4, 5],
        "versions",
      );
      changes.reduce((last, next) => {
        assert(next.hlc > last.hlc, "a stamp greater than the last");
        return next;
      });
    },
  },
  {
    sentence: "a write without effect creates no version, and leaves held versions and digest unchanged",
    run: (subject) => {
      const database = subject.open(1);
      made(database, row("a", "1"));
      const before = [held(database), database.comparableDigest(), database.highWater()];
      equal(put(database, [row("a", "1")]), undefined, "the same again");
      equal(put(database, [gone("nobody")]), undefined, "deleting what is not there");
      equal([held(database), database.comparableDigest(), database.highWater()], before, "what it was");
    },
  },
  {
    sentence: "a failed write is rolled back alone, and the others get versions without a gap",
    run: (subject) => {
      const database = subject.open(1);
      const bad: RowWrite = { table: "nowhere", values: { id: "x" } };
      const rows = [[row("a", "1")], [row("x", "1"), bad], [row("b", "1")]];
      const outcomes = database.commit(
        rows.map((it) => ({ kind: "rows", rows: it })),
        WALL_MS,
      );
      const said = (it: WriteOutcome): unknown => (it.ok ? it.change?.version : it.error.code);
      equal(outcomes.map(said), [1, "table-unknown", 2], "outcomes");
      equal(subject.rows(database), ["a=1", "b=1"], "rows");
    },
  },
  {
    sentence: "of two writes to one row in a transaction, the later wins",
    run: (subject) => {
      const [database, peer] = [subject.open(1), subject.open(2)];
      give(peer, made(database, row("a", "1"), gone("a"), row("a", "2")));
      equal(subject.rows(database), ["a=2"], "rows");
      equalStores(subject, database, peer);
    },
  },
  {
    sentence: "changes give the same state in any order, with duplicates",
    run: (subject) => {
      const [a, b, c] = [subject.open(1), subject.open(2), subject.open(3)];
      const changes = [
        made(a, row("k", "a"), row("l", "a")),
        made(b, row("k", "b")),
        made(a, gone("l")),
        made(b, row("m", "b")),
      ];
      const [first, second, third, last] = changes as [Change, Change, Change, Change];
      equal(give(a, last, second, last), 2, "applied");
      equal(give(b, third), 1, "applied");
      equal(give(b, first, third), 1, "applied");
      equal(give(c, ...changes.toReversed()), 4, "applied");
      equal(give(c, ...changes), 0, "applied again");
      equalStores(subject, a, b, c);
      equal(subject.rows(c), ["k=b", "m=b"], "rows"); // The clocks are equal, so the greater origin wins.
    },
  },
  {
    sentence: "a version that arrives before its predecessor leaves a gap until that arrives",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      const changes = ["1", "2", "3", "4"].map((value) => made(a, row(value, value)));
      give(b, must(changes[3], "a change"), must(changes[1], "a change"));
      equal(held(b), [`${a.origin}:2,4`], "holdings");
      const again = subject.reopen(b);
      equal(held(again), [`${a.origin}:2,4`], "holdings after a restart");
      give(again, ...changes);
      equalStores(subject, a, again);
    },
  },
  {
    sentence: "a delete wins over older writes that arrive later, and a newer write over the delete",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      const [insert, remove] = [made(a, row("k", "1")), made(a, gone("k"))];
      give(b, remove);
      const again = subject.reopen(b);
      give(again, insert);
      equal(subject.rows(again), [], "rows");
      give(a, made(again, row("k", "2")));
      equal(subject.rows(a), ["k=2"], "rows");
      equalStores(subject, a, again);
    },
  },
  {
    sentence: "a row with an explicit stamp is ordered by epoch, then clock, not by arrival",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      const stamped = (value: string, epoch: number, hlc: bigint): RowWrite =>
        row("k", value, { stamp: { epoch, hlc } });
      const first = made(a, stamped("new", 1, FAR));
      equal(put(a, [stamped("older", 1, FAR - 1n)]), undefined, "an older stamp");
      equal(put(a, [stamped("lower", 0, FAR + 9n)]), undefined, "a lower epoch");
      const lower = made(b, stamped("lower", 0, FAR + 99n));
      give(a, lower);
      give(b, first);
      equal(subject.rows(b), ["k=new"], "rows");
      const unstamped = made(a, row("k", "by the clock"));
      give(b, unstamped);
      equal(subject.rows(b), ["k=by the clock"], "an unstamped write keeps the epoch");
      equalStores(subject, a, b);
    },
  },
  {
    sentence:
      "the same values with a later explicit stamp take that stamp, so an older deletion that arrives later loses",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      const stamped = (hlc: bigint, more: Partial<RowWrite> = {}): RowWrite => {
        return row("k", "same", { stamp: { epoch: 1, hlc }, ...more });
      };
      give(b, made(a, stamped(FAR)));
      const raised = made(a, stamped(FAR + 9n));
      equal(put(a, [stamped(FAR + 9n)]), undefined, "a repeated write");
      equal(put(a, [stamped(FAR + 5n, { deleted: true })]), undefined, "a late deletion");
      const late = made(b, stamped(FAR + 5n, { deleted: true }));
      give(a, late);
      equal(subject.rows(a), ["k=same"], "rows");
      give(b, raised);
      equalStores(subject, a, b);
    },
  },
  {
    sentence: "versions read back from rows give the same state elsewhere, in portions of any size",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      for (let i = 0; i < 20; i++) made(a, row(`k${i % 3}`, String(i)));
      give(b, made(a, gone("k0")));
      give(a, made(b, row("k1", "b"), row("k9", "b")));
      const again = subject.reopen(a);
      for (const [n, bytesMax] of [
        [3, 1],
        [4, 40],
        [5, 1 << 20],
      ] as const)
        equalStores(subject, again, rebuilt(again, subject.open(n), bytesMax));
      equal(again.extract(again.origin, Ranges.of(900, 999), 100), { changes: [], empty: Ranges.empty }, "not held");
    },
  },
  {
    sentence: "a snapshot merged in pieces of any size gives the same state, which can be read back again",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      for (let i = 0; i < 12; i++) made(a, row(`k${i % 5}`, String(i)), row(`only-${i}`, "1"));
      give(b, made(a, gone("k0"), gone("only-3")));
      give(a, made(b, row("k1", "b"), row("k9", "b")));
      for (const [n, bytesMax] of [
        [3, 1],
        [4, 200],
        [5, 1 << 20],
      ] as const) {
        let other = subject.open(n);
        bootstrapped(a, other, bytesMax);
        other = subject.reopen(other);
        equalStores(subject, a, other, rebuilt(other, subject.open(n + 10), 100));
      }
    },
  },
  {
    sentence: "a snapshot of rows that change meanwhile is complete once the later versions have arrived",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      for (let i = 0; i < 9; i++) made(a, row(`k${i}`, "old"));
      const later: Change[] = [];
      const acts = [
        gone("k8"),
        row("k0", "new"),
        gone("k1"),
        row("k8", "again"),
        row("a", "first"),
        gone("k4"),
        row("k4", "x"),
      ];
      bootstrapped(a, b, 1, () => {
        const act = acts.shift();
        if (act !== undefined) later.push(made(a, act));
      });
      assert(b.comparableDigest() === undefined || later.length === 0, "no digest while dependencies are missing");
      give(b, ...later);
      equalStores(subject, a, b);
      equalStores(subject, a, rebuilt(b, subject.open(3), 50));
    },
  },
  {
    sentence: "a snapshot removes rows deleted since, and restores none",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      give(b, made(a, row("k", "1"), row("l", "1")));
      made(a, gone("k"));
      const late = made(b, row("m", "b"));
      give(a, late, made(b, gone("m")));
      bootstrapped(a, b, 1000);
      const c = subject.open(3);
      bootstrapped(b, c, 1000);
      give(c, late);
      equal([subject.rows(b), subject.rows(c)], [["l=1"], ["l=1"]], "rows");
      equalStores(subject, a, b, c);
    },
  },
  {
    sentence: "rows that came in a snapshot stay with their version when the version itself arrives",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      const rows = Array.from({ length: 150 }, (_, i) => row(`k${i}`, "1"));
      const change = made(a, ...rows);
      const { changes: piece, next } = a.snapshot(undefined, 1);
      assert(next !== undefined, "some of the version's rows");
      b.join(piece, a.dependencies());
      give(b, change);
      equalStores(subject, a, b);
      equalStores(subject, a, rebuilt(b, subject.open(3), 1000));
    },
  },
  {
    sentence: "empty versions are held without any rows",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      const change = made(a, row("k", "1"));
      b.apply([], [{ origin: a.origin, versions: Ranges.of(1, 5) }], new Map());
      equal([held(b), subject.rows(b)], [[`${a.origin}:1-5`], []], "what it holds and shows");
      equal(give(b, change), 0, "a version held as empty is not taken again");
    },
  },
  {
    sentence: "rows with missing dependencies have no digest until these versions are held, also after a restart",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      const [first, second] = [made(a, row("k", "1")), made(a, row("k", "2"))];
      b.apply([first], [], new Map([[a.origin, 2]]));
      equal([b.comparableDigest(), b.dependencies().get(a.origin)], [undefined, 2], "while a dependency is missing");
      const again = subject.reopen(b);
      equal([again.comparableDigest(), again.dependencies().get(a.origin)], [undefined, 2], "after a restart");
      give(again, second);
      equalStores(subject, a, again);
      assert(again.comparableDigest() !== undefined, "a digest");
    },
  },
  {
    sentence: "new timestamps are later than all observed ones, also after a restart",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      const ahead = must(put(a, [row("k", "ahead")], WALL_MS + HOUR_MS), "a change");
      give(b, ahead);
      equal(b.highWater(), ahead.hlc, "high water");
      const again = subject.reopen(b);
      equal(again.highWater(), ahead.hlc, "high water after a restart");
      give(a, made(again, row("k", "later")));
      equal(subject.rows(a), ["k=later"], "rows");
    },
  },
  {
    sentence: "a restart changes nothing, and returned version vectors are immutable",
    run: (subject) => {
      const [a, b] = [subject.open(1), subject.open(2)];
      give(a, made(b, row("x", "b")));
      const [given, text] = [a.holdings(), held(a)];
      made(a, row("y", "a"), row("z", "a"));
      made(a, gone("z"));
      const all = (database: DatabasePort): unknown[] => [
        database.origin,
        subject.rows(database),
        held(database),
        database.comparableDigest(),
        database.highWater(),
        [...database.dependencies()].map((it) => it.join(":")).sort(),
      ];
      const before = textOf(all(a));
      equal(textOf(all(subject.reopen(a))), before, "after a restart");
      equal(
        [...given].map(([of, holding]) => `${of}:${heldVersions(holding).toString()}`),
        text,
        "the holdings given out",
      );
    },
  },
];
