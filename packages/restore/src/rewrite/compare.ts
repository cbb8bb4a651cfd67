/**
 * The first stage of `patina region undo` and `patina salvage replay`. It compares the "wanted" state of a table's
 * rows, which comes from a checkpoint or from saved rows, with their present state in the running cluster. For each row
 * that differs, `decide` chooses whether to write it or leave it alone, and the outcome is added to the plan. Nothing
 * is written to the cluster here.
 */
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
  /**
   * The values by column name, in the schema that applied when they were written. Undefined if the row should not
   * exist.
   */
  readonly values: Readonly<Record<string, SqlValue>> | undefined;
  /** The timestamps that determine which writes to the row may be overwritten. */
  readonly bounds: Bounds;
}

export interface WantedTable extends Rules {
  /** The table's current schema. */
  readonly table: TableSchema;
  readonly rows: Iterable<WantedRow>;
  /**
   * Given the current note about a machine's move between regions, says whether the move happened after the wanted
   * state.
   */
  readonly isLaterMove: (id: string, note: string) => boolean;
}

/** A wanted row's values, converted to the table's current schema. */
interface Fitted {
  readonly values: readonly SqlValue[];
  /** Why the table rejects the values, for example because of a new constraint. */
  readonly refusal?: string;
}

/** The limits on the keys that one query looks up. */
const KEY_VALUES_MAX = 1000;
const KEY_BYTES_MAX = 256 << 10;

export async function compare(cluster: LiveCluster, wanted: WantedTable, plan: Plan): Promise<void> {
  const { reader } = cluster;
  const { table, isLaterMove } = wanted;
  const registrarPrefixes = table.appColumn === undefined ? [] : await registeredPrefixes(cluster);
  const movedIds = new Set([...(await moveNotes(reader, table))].filter((it) => isLaterMove(...it)).map(([id]) => id));
  const ownerColumnIndex = columnsOf(table).findIndex((name) => name === table.ownerColumn);
  const scratchDb = new Database(":memory:");
  try {
    const fit = fitterOf(scratchDb, table);
    for (const page of pagesOf(wanted.rows)) {
      const states = await presentRows(
        reader,
        table,
        page.map(({ key }) => key),
      );
      for (const [i, { key, values, bounds }] of page.entries()) {
        const present = must(states[i], "a state for each key");
        // `fitted` is undefined if the row should not exist.
        const fitted = values && fit(values, present);
        const owners = {
          wanted: ownerName(fitted?.values[ownerColumnIndex]),
          present: ownerName(present.values?.[ownerColumnIndex]),
        };
        const hasMoved = movedIds.has(String(key[0]));
        const isRegistered = registrarPrefixes.some((prefix) => String(key[0]).startsWith(prefix));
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
    scratchDb.close();
  }
}

/**
 * The id prefixes of the rows that running registrars maintain. Only a worker's own agent notices when its registrar
 * stops, so a lease counts only if that agent is responding.
 */
async function registeredPrefixes({ reader, agents }: LiveCluster): Promise<string[]> {
  const running = (await runningRegistrars(reader)).filter(([worker]) => worker === NO_WORKER || agents.has(worker));
  return running.map(([worker, source]) => rowPrefix(worker, source));
}

/**
 * Returns a function that converts old values to the current table. A column added since keeps its present value, and a
 * removed column is omitted. Each row is inserted into an empty copy of the table, so that SQLite converts and checks
 * it just as the agent will.
 */
function fitterOf(
  scratchDb: Database,
  table: TableSchema,
): (given: WantedRow["values"] & {}, present: Present) => Fitted {
  const columns = table.columns.filter(({ isGenerated }) => !isGenerated);
  const name = quoteName(table.name);
  const names = columnsOf(table).map(quoteName).join();
  scratchDb.exec(table.createSql).exec("BEGIN");
  const insert = scratchDb.prepare(`INSERT OR ABORT INTO ${name} (${names}) VALUES (${columns.map(() => "?").join()})`);
  const read = scratchDb.prepare(`SELECT ${names} FROM ${name}`).raw().safeIntegers(true);
  const clear = scratchDb.prepare(`DELETE FROM ${name}`);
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
  let page: WantedRow[] = [];
  let bytes = 0;
  for (const row of rows) {
    page.push(row);
    bytes += encodeKey(row.key).length;
    if (page.length * row.key.length < KEY_VALUES_MAX && bytes < KEY_BYTES_MAX) continue;
    yield page;
    page = [];
    bytes = 0;
  }
  if (page.length > 0) yield page;
}
