/**
 * C: the data. Versions that a node claims to hold are on its disk, nodes with equal versions have equal rows, and the rows
 * match the recorded history.
 */
import { type Holdings, holdingsHash, holdsUpTo, must, NO_HOLDING, originNode, type SqlValue } from "@patina/base";
import type { ReplicatedDatabase } from "@patina/database";
import type { Machine } from "../machine/machine.ts";
import { TABLE_COLUMNS } from "../machine/schema.ts";
import type { World } from "../world/world.ts";

/** C2, always: running nodes that hold the same versions have the same digest. */
export function checkDigests({ machines, history }: World): void {
  if (history.forked.size > 0) return;
  const digests = new Map<string, { index: number; digest: string }>();
  for (const { index, database } of machines) {
    const digest = database?.comparableDigest();
    if (database === undefined || digest === undefined) continue;
    const held = holdingsHash(database.holdings());
    const other = digests.get(held);
    if (other === undefined) digests.set(held, { index, digest });
    else if (other.digest !== digest && !history.mayDiffer)
      history.violated("C2", `nodes ${other.index} and ${index} hold the same and differ`);
  }
}

/** C3, always: the held versions in memory match those on disk. */
export function checkHoldings({ history }: World, { index, database }: Machine): void {
  if (database === undefined) return;
  const onDisk = database.read("SELECT origin, head, gaps FROM _patina_origins WHERE head > 0 ORDER BY origin");
  if (onDisk.map((row) => row.join(":")).join(" ") !== textOf(database.holdings(), ":")) {
    history.violated("C3", `node ${index} holds other versions on disk than in memory`);
  }
}

/** C5, always: once no dependency is missing, every row is in the greatest state of the held versions. */
export function checkRows({ history }: World, { index, database }: Machine): void {
  if (database?.isComplete !== true || history.forked.size > 0 || history.hasLostRows) return;
  const holdings = database.holdings();
  for (const table of ["machines", "ledger", "leases"]) {
    const expected = history.expectedRows(table, holdings);
    const rows = database.read(`SELECT ${must(TABLE_COLUMNS.get(table), "a table")} FROM ${table}`);
    const isRight = (row: SqlValue[]): boolean => {
      const text = row.map(String).join("|");
      return (
        expected.get(String(row[0])) === text ||
        history.lateWrites().some((it) => it.table === table && it.text === text)
      );
    };
    const wrong = rows.find((row) => !isRight(row));
    const lacking = expected.size - rows.filter(([key]) => expected.has(String(key))).length;
    if (wrong !== undefined) {
      const [key] = wrong.map(String);
      history.violated(
        "C5",
        `node ${index}: ${table} ${wrong.map(String).join("|")}, expected ${expected.get(key ?? "") ?? "no row"}`,
      );
    } else if (lacking > 0) {
      history.violated("C5", `node ${index} lacks ${lacking} rows of ${table}`);
    }
  }
}

/**
 * C1, at the end: all nodes have the same versions, digests, tables and chains. C4: every node has every acknowledged write.
 */
export function checkConverged(world: World): string[] {
  const stores = world.core.map(({ database }) => must(database, "a running node's store"));
  const isForked = world.history.forked.size > 0;
  const states = [
    ...unequal("the digest", stores, (database) => database.digest()),
    ...["machines", "ledger", "leases"].flatMap((table) =>
      unequal(`table ${table}`, stores, (database) => rowsText(database.read(`SELECT * FROM ${table} ORDER BY id`))),
    ),
    ...(isForked ? [] : chains(stores)),
  ];
  const isAwaiting = dependsOnLostNode(world, stores);
  const isExplained = isAwaiting || (isForked && isForkHidden(stores));
  const running = new Set(stores.map(({ origin }) => originNode(origin)));
  const isCompared = (origin: string): boolean => !isAwaiting || running.has(originNode(origin));
  const holdings = unequal("the holdings", stores, (database) =>
    textOf(new Map([...database.holdings()].filter(([origin]) => isCompared(origin))), ":"),
  );
  return [
    ...holdings,
    ...(isExplained ? [] : states),
    ...(isExplained || isForked ? [] : stores.flatMap(openDependencies)),
    ...lostWrites(world, stores),
  ];
}

/** The whole core is running, so no dependency may stay open. */
function openDependencies(database: ReplicatedDatabase, node: number): string[] {
  const holdings = database.holdings();
  const owed = [...database.dependencies()].filter(
    ([origin, head]) => !holdsUpTo(holdings.get(origin) ?? NO_HOLDING, head),
  );
  return owed.map(([origin]) => `C1: core node ${node} still waits for what ${origin} alone held`);
}

/**
 * Two histories of equal length can only be told apart by their digests, and nodes with quarantined changes do not compare
 * digests. The fork is found with the next version, or once the quarantine is empty.
 */
function isForkHidden(stores: readonly ReplicatedDatabase[]): boolean {
  return stores.some((database) => database.quarantinedCount() > 0);
}

/**
 * A member that answers from its rows omits versions that its own later ones have overwritten, and sends those later ones next.
 * If it is lost for good in between, its peers depend on versions that no node holds. Until they have evicted it, and every
 * other node that is down, they may differ. They know that, and do not compare digests.
 */
function dependsOnLostNode({ coverage, core }: World, stores: readonly ReplicatedDatabase[]): boolean {
  const held = new Map<string, number>();
  for (const database of stores) {
    for (const [origin, { head }] of database.holdings()) held.set(origin, Math.max(head, held.get(origin) ?? 0));
  }
  const running = new Set(stores.map(({ origin }) => origin));
  const isAwaited = ([origin, head]: readonly [string, number]): boolean => head > (held.get(origin) ?? 0);
  const awaits = stores.some((database) =>
    [...database.dependencies()].some((it) => isAwaited(it) && !running.has(it[0])),
  );
  if (awaits) coverage.seen.add("rows waited for what a lost node alone held");
  const nodes = new Set(core.map(({ nodeId }) => nodeId));
  return awaits && stores.some(({ members }) => members.roster().some((node) => !nodes.has(node)));
}

/** C3: nodes that know an origin up to the same version have the same chain for it. */
function chains(stores: readonly ReplicatedDatabase[]): string[] {
  const known = new Map<string, string>();
  return stores.flatMap((database, node) =>
    database
      .read("SELECT origin, linked, chain FROM _patina_origins WHERE linked IS NOT NULL")
      .flatMap(([origin, linked, chain]) => {
        const key = `${String(origin)}:${String(linked)}`;
        const before = known.get(key);
        if (before === undefined) known.set(key, String(chain));
        return before === undefined || before === String(chain)
          ? []
          : [`C3: the chain of ${key} differs at node ${node}`];
      }),
  );
}

function lostWrites({ history }: World, stores: readonly ReplicatedDatabase[]): string[] {
  return stores.flatMap((database, node) => {
    const ids = new Set(database.read("SELECT id FROM ledger").map(([id]) => id));
    const lost = history.acknowledged.filter(
      ({ ledgerId }) => !ids.has(ledgerId) && !history.allowedLosses.has(ledgerId),
    );
    const [first] = lost;
    return first === undefined
      ? []
      : [`C4: node ${node} lacks ${lost.length} acknowledged writes, first ${first.ledgerId}`];
  });
}

function unequal(
  what: string,
  stores: readonly ReplicatedDatabase[],
  read: (database: ReplicatedDatabase) => string,
): string[] {
  const [first, ...rest] = stores.map(read);
  return rest.flatMap((value, i) =>
    value === first ? [] : [`C1: ${what} of core node ${i + 1} differs from the first's`],
  );
}

function textOf(holdings: Holdings, between: string): string {
  const rows = [...holdings].map(([origin, { head, gaps }]) => [origin, head, gaps.toString()].join(between));
  return rows.sort().join(" ");
}

function rowsText(rows: readonly SqlValue[][]): string {
  return rows.map((row) => row.map(String).join("|")).join("\n");
}
