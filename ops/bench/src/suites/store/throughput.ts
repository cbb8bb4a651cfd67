/**
 * Compares writes with the same upserts in plain SQLite, to show the cost of clocks, digests, captured rows and held versions.
 * Local writes are compared with FULL synchronization, and remote ones with NORMAL.
 *
 * Stores run like in an agent, with a thread that restarts the log. Plain SQLite is measured twice: as better-sqlite3 opens it,
 * where commits restart the log, which the goals refer to; and with the same kind of thread.
 */
import { assert, type Change, must, type Rng } from "@patina/base";
import { commitOne, rowsWrite, statementsWrite, unlessBusy, type WalCheckpoints } from "../../subjects/databases.ts";
import { type Machine, Machines } from "../../subjects/machines.ts";
import { type Comparison, type Figure, figure, type Measured } from "../../report.ts";
import { interleave } from "../../rounds.ts";
import { type Databases, openDatabases } from "./databases.ts";
import { writingRate } from "./writing.ts";

const ROWS_PER_TRANSACTION = 100;

export interface ThroughputSizes {
  readonly rows: number;
  readonly transactions: number;
  readonly singles: number;
  readonly rounds: number;
}

/** The writes of one round. The three sets have no common rows, so contenders may run in any order. */
interface Workload {
  readonly changed: readonly (readonly Machine[])[];
  /** The rows of `changed` as changes of another node. */
  readonly remote: readonly Change[];
  readonly unchanged: readonly (readonly Machine[])[];
  readonly singles: readonly Machine[];
}

/** By contender, the rows per second in each round. */
export type Rates = Readonly<Record<keyof ReturnType<typeof turnsOf>, readonly number[]>>;

export async function measureThroughput(dir: string, sizes: ThroughputSizes, rng: Rng): Promise<Rates> {
  const machines = new Machines(sizes.rows, rng.fork());
  const databases = await openDatabases(dir, machines);
  try {
    let work: Workload | undefined;
    const turns = turnsOf(databases, sizes, () => must(work, "a prepared round"));
    const prepare = (): void => void (work = nextWorkload(machines, databases, sizes));
    return await interleave(turns, { rounds: sizes.rounds, rng, prepare });
  } finally {
    await databases.close();
  }
}

function nextWorkload(machines: Machines, { source }: Databases, sizes: ThroughputSizes): Workload {
  const { transactions, singles } = sizes;
  const perSet = transactions * ROWS_PER_TRANSACTION;
  const drawn = machines.draw(2 * perSet + singles);
  const batches = (from: number, machineOf: (index: number) => Machine): Machine[][] =>
    Array.from({ length: transactions }, (_, i) => {
      return drawn.slice(from + i * ROWS_PER_TRANSACTION, from + (i + 1) * ROWS_PER_TRANSACTION).map(machineOf);
    });
  const changed = batches(0, (index) => machines.change(index));
  const remote = changed.map((batch) => must(commitOne(source.database, rowsWrite(batch)).change, "a change"));
  source.wal.writeBack();
  return {
    changed,
    remote,
    unchanged: batches(perSet, (index) => machines.at(index)),
    singles: drawn.slice(2 * perSet).map((index) => machines.change(index)),
  };
}

function turnsOf(databases: Databases, { transactions, singles }: ThroughputSizes, work: () => Workload) {
  const { bareFull, bareNormal, threadFull, threadNormal, objects, statements, remote } = databases;
  const rows = transactions * ROWS_PER_TRANSACTION;
  type Batch = readonly Machine[];
  type Side = { readonly wal: WalCheckpoints; readonly agent?: { maintain(): void } };
  const changed = (side: Side, write: (batch: Batch) => unknown) => () =>
    writingRate(side, rows, work().changed, write);
  const unchanged = (side: Side, write: (batch: Batch) => unknown) => () =>
    writingRate(side, rows, work().unchanged, write);
  const single = (side: Side, write: (machine: Machine) => unknown) => () =>
    writingRate(side, singles, work().singles, write);
  return {
    bareFull: changed(bareFull, (batch) => bareFull.db.upsert(batch)),
    bareNormal: changed(bareNormal, (batch) => bareNormal.db.upsert(batch)),
    threadFull: changed(threadFull, (batch) => threadFull.db.upsert(batch)),
    threadNormal: changed(threadNormal, (batch) => threadNormal.db.upsert(batch)),
    bareUnchanged: unchanged(bareFull, (batch) => bareFull.db.upsert(batch)),
    bareSingle: single(bareFull, (machine) => bareFull.db.upsert([machine])),
    objects: changed(objects, (batch) => commitOne(objects.database, rowsWrite(batch))),
    statements: changed(statements, (batch) => commitOne(statements.database, statementsWrite(batch))),
    apply: () => writingRate(remote, rows, work().remote, (change) => applyOne(remote, change)),
    unchanged: unchanged(objects, (batch) => {
      const { change } = commitOne(objects.database, rowsWrite(batch));
      assert(change === undefined, "nothing changed");
    }),
    single: single(objects, (machine) => commitOne(objects.database, rowsWrite([machine]))),
  };
}

/** Applies a peer's change. Fails if it was not applied, which would look fast. */
function applyOne({ database }: Databases["remote"], change: Change): void {
  const { applied, quarantined } = unlessBusy(() => database.apply([change]));
  assert(applied === 1 && quarantined.length === 0, "every change is new and can be applied");
}

const GOALS = { objects: 0.85, apply: 0.85, statements: 0.6, unchanged: 3 } as const;

export function throughputFigures(rates: Rates): Figure[] {
  const rate = (name: string, values: readonly number[]): Measured => ({ name, unit: "rows/s", values });
  const bareFull = rate("bare upsert, 100 a transaction, FULL", rates.bareFull);
  const bareNormal = rate("bare upsert, 100 a transaction, NORMAL", rates.bareNormal);
  const threadFull = rate("bare upsert, log cut by a thread, FULL", rates.threadFull);
  const threadNormal = rate("bare upsert, log cut by a thread, NORMAL", rates.threadNormal);
  const bareUnchanged = rate("bare upsert of unchanged rows, FULL", rates.bareUnchanged);
  const bareSingle = rate("bare upsert, 1 a transaction, FULL", rates.bareSingle);
  const against = (versus: Measured, atLeast?: number): Comparison => {
    return { versus, better: "more", ...(atLeast === undefined ? {} : { goal: { of: "ratio", atLeast } }) };
  };
  const objects = rate("objects, 100 a transaction", rates.objects);
  const statements = rate("SQL statements, 100 a transaction", rates.statements);
  const apply = rate("remote apply, 100 a transaction", rates.apply);
  const unchanged = rate("unchanged objects, 100 a transaction", rates.unchanged);
  return [
    ...[bareFull, threadFull, bareNormal, threadNormal].map((bare) => figure(bare)),
    figure(objects, against(bareFull, GOALS.objects)),
    figure(objects, against(threadFull)),
    figure(statements, against(bareFull, GOALS.statements)),
    figure(statements, against(threadFull)),
    figure(apply, against(bareNormal, GOALS.apply)),
    figure(apply, against(threadNormal)),
    figure(bareUnchanged),
    figure(unchanged, against(bareUnchanged, GOALS.unchanged)),
    figure(unchanged, against(bareFull)),
    figure(bareSingle),
    figure(rate("objects, 1 a transaction", rates.single), against(bareSingle)),
  ];
}
