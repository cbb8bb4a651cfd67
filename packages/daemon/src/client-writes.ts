/**
 * The one path by which clients write rows, whichever route or listener they use. It checks a write, commits it, and
 * records it in the event log if `WriteAudit` says so.
 */
import type { AgentPort, Requester } from "@patina/api";
import { asAppError, type RowWrite, type Write } from "@patina/base";
import type { DaemonParts } from "./daemon-parts.ts";
import { WriteAudit } from "./events/write-audit.ts";
import { assertNotSwitching } from "./switch/restore-view.ts";
import { assertNoDerivedTables } from "./schema/derived-tables.ts";

/** Rejects if a token that is restricted to the apps matching `patterns` may not write these rows. */
export type RestrictedWriteCheck = (rows: readonly RowWrite[], patterns: readonly string[]) => Promise<void>;

export interface WriteGuards {
  readonly assertMayWrite: (write: Write) => void;
  readonly checkRestrictedWrite: RestrictedWriteCheck;
}

interface RunningRequest {
  readonly audit: WriteAudit;
  /** A check may have to wait. The next one queues behind it, so that a request's writes stay in order. */
  lastCheck?: Promise<unknown>;
}

export function clientWrites(parts: DaemonParts, guards: WriteGuards): AgentPort["write"] {
  const { database, driver, userWrites, derivedTables, events } = parts;
  const replica = {
    worker: database.owners.self.worker,
    hasRows: (table: string, app: string) => database.apps.hasRows(table, app),
  };
  const requests = new WeakMap<Requester, RunningRequest>();
  return async (write, client) => {
    // Derived tables are computed by Patina, so clients may not write them.
    assertNoDerivedTables(write, derivedTables);
    guards.assertMayWrite(write);
    assertNotSwitching(driver.replica, parts.listeners.isFinishingWrites);
    const request = requests.get(client) ?? { audit: new WriteAudit(replica) };
    requests.set(client, request);

    if (write.kind === "rows" && write.apps !== undefined) {
      const { rows, apps } = write;
      const checked = Promise.resolve(request.lastCheck)
        .then(async () => guards.checkRestrictedWrite(rows, apps))
        .then(() => undefined, asAppError);
      request.lastCheck = checked;
      const error = await checked;
      if (error !== undefined) return { ok: false, error };
    }

    const outcome = await (write.kind === "statements"
      ? userWrites.write(write.statements, client)
      : driver.write(write));
    const audited = outcome.ok ? request.audit.onCommitted(write, outcome.rows) : [];
    for (const { action, subject, rows } of audited) {
      await events.recordRowCount(client, { action, subject }, rows);
      // Commands of early releases send no operation id, and rely on the agent to record their undo.
      if (action === "rewrite" && !new URLSearchParams(client.operation).has("id"))
        await events.recordRowCount(client, { action: "undo", subject }, rows);
    }
    return outcome;
  };
}
