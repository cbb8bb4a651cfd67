/** Compares the wanted states of a table's rows with the running cluster, and adds the difference to a plan. */
import { must, type SqlValue } from "@patina/base";
import { NO_WORKER, rowPrefix } from "@patina/endpoints";
import { Database } from "@patina/sqlite";
import { encodeKey, ownerName, quoteName, type TableSchema } from "@patina/database";
import { type Bounds, decide, type Present, type Rules } from "@patina/backup";
import type { LiveCluster } from "./live-cluster.js";
import { columnsOf, type Key, moveNotes, presentRows, runningRegistrars } from "./live-rows.js";
import type { Plan } from "./plan.js";

export interface WantedRow {
  readonly key: Key;
  /** By column, in the schema of their time. Undefined if the row should not exist. */
  readonly values: Readonly<Record<string, SqlValue>> | undefined;
  readonly bounds: Bounds;
}

export interface WantedTable extends Rules {
  /** As it is now. */
  readonly table: TableSchema;
  readonly rows: Iterable<WantedRow>;
  /** Whether the present note of a move between regions is newer than the wanted row. */
  readonly isLaterMove: (id: string, note: string) => boolean;
}

interface Fitted {
  readonly values: readonly SqlValue[];
  /** Why the table does not take them. */
  readonly refusal?: string;
}

/** The keys of one query. */
const KEY_VALUES_MAX = 1000;
const KEY_BYTES_MAX = 256 << 10;

export async function compare(cluster: LiveCluster, wanted: WantedTable, plan: Plan): Promise<void> {
  const { reader } = cluster;
  const { table, isLaterMove } = wanted;
  const registered = table.appColumn === undefined ? [] : await registeredPrefixes(cluster);
  const moved = new Set([...(await moveNotes(reader, table))].filter((it) => isLaterMove(...it)).map(([id]) => id));
  const ownerAt = columnsOf(table).findIndex((name) => name === table.ownerColumn);
  const trial = new Database(":memory:");
  try {
    const fit = fitterOf(trial, table);
    for (const page of pagesOf(wanted.rows)) {
      const states = await presentRows(
        reader,
        table,
        page.map(({ key }) => key),
      );
      for (const [i, { key, values, bounds }] of page.entries()) {
        const present = must(states[i], "a state for each key");
        const fitted = values && fit(values, present);
        const owners = { wanted: ownerName(fitted?.values[ownerAt]), present: ownerName(present.values?.[ownerAt]) };
        const hasMoved = moved.has(String(key[0]));
        const isRegistered = registered.some((prefix) => String(key[0]).startsWith(prefix));
        const decision = decide({ wanted: fitted?.values, present, bounds, owners, hasMoved, isRegistered }, wanted);
        if (decision.kind === "nothing") continue;
        const row = { key, present: present.values, wanted: fitted?.values, owner: owners.present };
        if (decision.kind === "leave") plan.add(table, { ...row, outcome: decision.why });
        else if (fitted?.refusal !== undefined) plan.add(table, { ...row, outcome: "refused", detail: fitted.refusal });
        else
          plan.add(table, {
            ...row,
            outcome: decision.action,
            owner: decision.owner,
            unlessAfter: decision.unlessAfter,
          });
      }
    }
  } finally {
    trial.close();
  }
}

/** How the ids of running registrars' rows begin. Only a worker's agent notices that its registrar has ended, so that must answer. */
async function registeredPrefixes({ reader, agents }: LiveCluster): Promise<string[]> {
  const running = (await runningRegistrars(reader)).filter(([worker]) => worker === NO_WORKER || agents.has(worker));
  return running.map(([worker, source]) => rowPrefix(worker, source));
}

/**
 * Fits old values into today's table: a newer column keeps its present value, and a removed one is left out. An empty copy of the
 * table converts and checks them as the agent will.
 */
function fitterOf(trial: Database, table: TableSchema): (given: WantedRow["values"] & {}, present: Present) => Fitted {
  const columns = table.columns.filter(({ isGenerated }) => !isGenerated);
  const [name, names] = [quoteName(table.name), columnsOf(table).map(quoteName).join()];
  trial.exec(table.createSql).exec("BEGIN");
  const insert = trial.prepare(`INSERT OR ABORT INTO ${name} (${names}) VALUES (${columns.map(() => "?").join()})`);
  const read = trial.prepare(`SELECT ${names} FROM ${name}`).raw().safeIntegers(true);
  const clear = trial.prepare(`DELETE FROM ${name}`);
  return (given, present) => {
    const values = columns.map((column, i) => {
      if (Object.hasOwn(given, column.name)) return given[column.name] ?? null;
      return present.values === undefined ? column.defaultValue : (present.values[i] ?? null);
    });
    try {
      clear.run();
      insert.run(...values);
      return { values: read.get() as SqlValue[] };
    } catch (thrown) {
      if (thrown instanceof Database.SqliteError) return { values, refusal: thrown.message };
      throw thrown;
    }
  };
}

function* pagesOf(rows: Iterable<WantedRow>): Generator<WantedRow[]> {
  let [page, bytes]: [WantedRow[], number] = [[], 0];
  for (const row of rows) {
    page.push(row);
    bytes += encodeKey(row.key).length;
    if (page.length * row.key.length < KEY_VALUES_MAX && bytes < KEY_BYTES_MAX) continue;
    yield page;
    [page, bytes] = [[], 0];
  }
  if (page.length > 0) yield page;
}
