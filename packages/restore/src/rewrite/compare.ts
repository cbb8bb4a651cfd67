/**
 * The first stage of `patina region undo` and `patina salvage replay`. It compares the "wanted" state of a table's
 * rows, which comes from a checkpoint or from saved rows, with their present state in the running cluster. For each row
 * that differs, `decideRowRewrite` chooses whether to write it or leave it alone, and the outcome is added to the plan.
 * Nothing is written to the cluster here.
 *
 * Besides the values and timestamps, the decision needs three facts about a row: which worker owns it, whether its
 * machine has since moved between regions, and whether a running registrar (`patina register`) maintains it.
 */
import { type Bounds, decideRowRewrite, type Rules } from "@patina/backup";
import { must, type SqlValue } from "@patina/base";
import { encodeKey, ownerName, type TableSchema } from "@patina/database";
import { NO_WORKER, rowPrefix } from "@patina/endpoints";
import { Database } from "@patina/sqlite";
import { moveNotes, runningRegistrars } from "./internal-tables.ts";
import type { LiveCluster } from "./live-cluster.ts";
import { columnsOf, type Key, presentRows } from "./live-rows.ts";
import type { Plan } from "./plan.ts";
import { createRowConverter } from "./row-converter.ts";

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
  /** Whether to write even the rows that a valid lease covers. */
  readonly writesLeased?: boolean;
  /**
   * Whether a machine (an app instance) moved between regions after the wanted state. Writing its old row back could
   * then list it in two regions. `note` is the region's JSON record of the move: its state, and the other region.
   */
  readonly isLaterMove: (id: string, note: string) => boolean;
}

/** The limits on the keys that one query looks up. */
const KEY_VALUES_MAX = 1000;
const KEY_BYTES_MAX = 256 << 10;

export async function addDifferencesToPlan(cluster: LiveCluster, wanted: WantedTable, plan: Plan): Promise<void> {
  const { reader } = cluster;
  const { table, isLaterMove } = wanted;
  const rules: Rules = wanted; // Which kinds of write are allowed, and whether a row may change its owner.
  const holdsMachines = table.appColumn !== undefined;
  const registrarPrefixes = holdsMachines && wanted.writesLeased !== true ? await registeredPrefixes(cluster) : [];
  const movedIds = new Set<string>();
  for (const [id, note] of await moveNotes(reader, table)) if (isLaterMove(id, note)) movedIds.add(id);
  const ownerColumnIndex = columnsOf(table).findIndex((name) => name === table.ownerColumn);
  // Old rows may predate a schema change. The converter uses this database to fit them to the current columns.
  const scratchDb = new Database(":memory:");
  try {
    const toCurrentSchema = createRowConverter(scratchDb, table);
    for (const page of pagesOf(wanted.rows)) {
      const keys = page.map(({ key }) => key);
      const states = await presentRows(reader, table, keys);
      for (const [i, { key, values, bounds }] of page.entries()) {
        const present = must(states[i], "a state for each key");
        const target = values === undefined ? undefined : toCurrentSchema(values, present);
        const owners = {
          wanted: ownerName(target?.values[ownerColumnIndex]),
          present: ownerName(present.values?.[ownerColumnIndex]),
        };
        const machineId = String(key[0]);
        const hasMoved = movedIds.has(machineId);
        const isRegistered = registrarPrefixes.some((prefix) => machineId.startsWith(prefix));
        const facts = { wanted: target?.values, present, bounds, owners, hasMoved, isRegistered };
        const decision = decideRowRewrite(facts, rules);
        if (decision.kind === "nothing") continue;

        const row = { key, present: present.values, wanted: target?.values, owner: owners.present };
        if (decision.kind === "leave") {
          plan.add(table, { ...row, outcome: decision.why });
        } else if (target?.refusal !== undefined) {
          // The current schema rejects the old values, for example because of a new constraint.
          plan.add(table, { ...row, outcome: "refused", detail: target.refusal });
        } else {
          // The agent of `owner` will write the row, unless it has changed again after the timestamp `unlessAfter`.
          const { action, owner, unlessAfter } = decision;
          plan.add(table, { ...row, outcome: action, owner, unlessAfter });
        }
      }
    }
  } finally {
    scratchDb.close();
  }
}

/**
 * The id prefixes of the rows that running registrars maintain. Only a worker's own agent notices when its registrar
 * stops, so the registrar counts only if that agent is responding. A Kubernetes registrar (`NO_WORKER`) always counts.
 */
async function registeredPrefixes({ reader, agents }: LiveCluster): Promise<string[]> {
  const running = (await runningRegistrars(reader)).filter(([worker]) => worker === NO_WORKER || agents.has(worker));
  return running.map(([worker, source]) => rowPrefix(worker, source));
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
