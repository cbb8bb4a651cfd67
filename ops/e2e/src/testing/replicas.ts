/** Writes owned rows at real agents, and looks at what their databases keep of members and deletions. */
import { join } from "node:path";
import { Database } from "@patina/sqlite";
import { type Fleet, type Host, until } from "@patina/testkit";
import { expect } from "vitest";

export const WITHIN_MS = 90_000;

/** Every agent has had several rounds of anti-entropy in this time. */
const ROUNDS_MS = 20_000;
/** As `evictSettleMs`. */
const SETTLE_SECONDS = 600;

export const idsOf = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `${prefix}-${i}`);

export async function put({ client, name }: Host, ids: readonly string[], worker = name): Promise<void> {
  const sql =
    "REPLACE INTO machines (id, app, worker, state, role) SELECT value, 'rows', ?, 'started', ? FROM json_each(?)";
  await client.transact([[sql, [worker, name, JSON.stringify(ids)]]]);
}

export async function remove({ client }: Host, ids: readonly string[]): Promise<void> {
  await client.transact([["DELETE FROM machines WHERE id IN (SELECT value FROM json_each(?))", [JSON.stringify(ids)]]]);
}

/** All agents of iad come to have exactly these rows, and none has failed on the way. */
export async function expectRows(fleet: Fleet, ids: Iterable<string>): Promise<void> {
  await fleet.untilEqual("iad", WITHIN_MS);
  for (const { client, failures } of fleet.hosts("iad").filter(({ isWanted }) => isWanted)) {
    const { rows } = await client.query("SELECT id FROM machines WHERE app = 'rows' ORDER BY id");
    expect([rows.flat(), failures]).toEqual([[...ids].sort(), []]);
  }
}

function count({ nodeDir }: Host, from: string): number {
  const db = new Database(join(nodeDir, "state.db"), { readonly: true });
  try {
    return Number(db.prepare(`SELECT count(*) FROM ${from}`).pluck().get());
  } finally {
    db.close();
  }
}

const ENLISTED = "_patina_rows__patina_members WHERE evicted = 0";
const DEPARTED = "SELECT substr(node, 1, 32) FROM _patina_rows__patina_members WHERE db IN ('left', 'dead')";

export const enlistedAt = (host: Host): number => count(host, ENLISTED);

/** Waits until these hosts count only each other in majorities, and at most `othersMax` further hosts. */
export async function untilOthersDeparted(hosts: readonly Host[], othersMax = 0): Promise<void> {
  const isDone = (host: Host): boolean => {
    const others = count(host, `${ENLISTED} AND node NOT IN (${DEPARTED})`) - hosts.length;
    return others >= 0 && others <= othersMax;
  };
  await until("the departures are recorded", () => hosts.every(isDone), WITHIN_MS);
}

/** The search for forgettable deletions rests for minutes among many origins, which `meanwhile` can skip. */
export async function untilForgotten(hosts: readonly Host[], meanwhile?: () => Promise<void>): Promise<void> {
  const isDone = (host: Host): boolean => count(host, "_patina_tombstones WHERE tbl NOT GLOB '_patina_*'") === 0;
  const areDone = async (): Promise<boolean> => {
    await meanwhile?.();
    return hosts.every(isDone);
  };
  await until("the deletions are forgotten", areDone, WITHIN_MS);
}

export async function untilEnlisted(hosts: readonly Host[]): Promise<void> {
  await until(
    "exactly these hosts are enlisted",
    () => hosts.every((host) => enlistedAt(host) === hosts.length),
    WITHIN_MS,
  );
}

/**
 * Skips days, and waits until each side has evicted all others. Only the first member evicts, and not within ten minutes of its first round.
 * A host that has just joined may have that round after the skip, so it gets those minutes, too.
 */
export async function skipUntilEvicted(fleet: Fleet, hours: number, ...sides: (readonly Host[])[]): Promise<void> {
  await fleet.skip({ hours });
  let skippedMs = performance.now();
  const isDone = async (): Promise<boolean> => {
    if (sides.every((side) => side.every((host) => enlistedAt(host) === side.length))) return true;
    if (performance.now() - skippedMs < ROUNDS_MS) return false;
    await fleet.skip({ seconds: SETTLE_SECONDS });
    skippedMs = performance.now();
    return false;
  };
  await until("the absent hosts are evicted", isDone, WITHIN_MS);
}
