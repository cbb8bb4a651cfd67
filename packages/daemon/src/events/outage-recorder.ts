/**
 * Records when workers or regions become unreachable and when they return, so that operators can review outages later.
 * Only one agent of a cluster, its coordinator, writes these records. Each check compares the stored records with what
 * the agent observes now, so a later check makes up for a failed write.
 */
import { messageOf } from "@patina/base";
import { type Outage, OutageRateLimit, outageWrites, type OutageObservation } from "@patina/endpoints";
import { MEMBERS_TABLE_NAME, outageDeletion, type OutageKind, outageRow, readOutages } from "@patina/database";
import { everySecondsWithoutOverlap, newDbId } from "@patina/system";
import type { Daemon } from "../daemon.ts";

/** The interval between checks. Workers or regions that fail within one interval are noticed together. */
const CHECK_EVERY_SECONDS = 2;

/**
 * Records outages until the agent stops. `observe` returns what is currently down, or undefined if this agent is not
 * the coordinator.
 */
export function recordOutages(daemon: Daemon, kind: OutageKind, observe: () => OutageObservation | undefined): void {
  const rateLimit = new OutageRateLimit();
  // The records are stored in the replicated table of members, and are cached until that table changes.
  let records: Outage[] | undefined;
  daemon.onEvent((event) => {
    if (event.kind === "changed" && event.rows.some(({ table }) => table === MEMBERS_TABLE_NAME)) records = undefined;
  });
  const record = async (): Promise<void> => {
    const { monotonicMs, wallMs } = daemon.now();
    const observed = rateLimit.allows(monotonicMs) ? observe() : undefined;
    if (observed === undefined) return;
    records ??= readOutages((sql, params) => daemon.database.read(sql, params), kind);
    const { written, dropped } = outageWrites(records, observed, Math.floor(wallMs), newDbId);
    if (written.length === 0) return;
    rateLimit.spend(monotonicMs);
    const rows = [...dropped.map((key) => outageDeletion(kind, key)), ...written.map((it) => outageRow(kind, it))];
    const outcome = await daemon.write({ kind: "rows", rows });
    records = undefined;
    if (!outcome.ok) throw outcome.error;
  };
  const warn = (thrown: unknown): void => daemon.log.warn({ error: messageOf(thrown) }, "cannot record an outage yet");
  daemon.onStop(everySecondsWithoutOverlap(CHECK_EVERY_SECONDS, async () => record().catch(warn)));
}
