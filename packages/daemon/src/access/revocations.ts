/**
 * Holds the cluster's revoked credentials in memory, so that the API can check every request against them. Revocations
 * are stored as replicated rows, and are permanent. The set in memory therefore only grows: if the row of a revocation
 * disappears from the database, the agent writes the row again.
 */
import type { Revocation } from "@patina/api";
import { AppError, type RowWrite, type SqlValue } from "@patina/base";
import { hostOf } from "@patina/security";
import type { ReplicatedDatabase } from "@patina/database";
import { Database } from "@patina/sqlite";
import { systemNow } from "@patina/system";
import { countRevocations, readRevocations, revocationRow } from "./token-rows.ts";

/**
 * The most revocations that a cluster keeps. Only hosts, certificates and operators' tokens need a revocation; other
 * tokens are simply deleted.
 */
const REVOCATIONS_MAX = 20_000;

/** Reads a cluster's revoked hosts from a database that is not open yet. A missing or unreadable file knows of none. */
export function revokedHostsIn(path: string, cluster: string): readonly string[] {
  let db: Database | undefined;
  try {
    const file = (db = new Database(path, { readonly: true, fileMustExist: true }));
    const read: ReplicatedDatabase["read"] = (sql, params = []) =>
      file
        .prepare<unknown[], SqlValue[]>(sql)
        .raw()
        .all(...params);
    return new Revocations({ read }).hostsOf(cluster);
  } catch {
    return [];
  } finally {
    db?.close();
  }
}

export class Revocations {
  readonly #database: Pick<ReplicatedDatabase, "read">;
  readonly #byId = new Map<string, Revocation>();
  readonly #listeners: (() => void)[] = [];
  /** The revocations that are known in memory, but no longer have a row. */
  #missing: readonly Revocation[] = [];
  /** The number of revocation rows at the last `reload`. */
  #storedCount = 0;

  constructor(database: Pick<ReplicatedDatabase, "read">) {
    this.#database = database;
    this.reload();
  }

  has(id: string): boolean {
    return this.#byId.has(id);
  }

  /** Lists the revocations, newest first. */
  list(): readonly Revocation[] {
    return [...this.#byId.values()].toSorted((a, b) => b.atMs - a.atMs);
  }

  /** Returns the sorted node ids of a cluster's revoked hosts. */
  hostsOf(cluster: string): readonly string[] {
    const hosts = [...this.#byId.keys()].flatMap((id) => hostOf(id) ?? []);
    return hosts.flatMap((host) => (host.cluster === cluster ? host.node : [])).sort();
  }

  onNewRevocations(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Returns the rows to commit in order to revoke these credentials, skipping those already revoked. Throws `too-many`.
   */
  rowsToRevoke(ids: readonly string[], by: string): RowWrite[] {
    const newIds = [...new Set(ids)].filter((id) => !this.#byId.has(id));
    if (newIds.length > 0 && this.#byId.size + newIds.length > REVOCATIONS_MAX) {
      throw new AppError(
        "too-many",
        `this cluster has ${this.#byId.size} revocations, and can keep ${REVOCATIONS_MAX}`,
        {
          hint: "Replace the CA instead: `patina fleet rotate --region REGION`.",
        },
      );
    }
    return newIds.map((id) => revocationRow({ id, by, atMs: systemNow().wallMs }));
  }

  /**
   * Returns the rows that have disappeared and must be written again. It first reloads if the number of rows has
   * changed, because rows can arrive without an event, for example when two replicas are merged.
   */
  findMissingRows(): RowWrite[] {
    if (countRevocations(this.#database) !== this.#storedCount) this.reload();
    return this.#missing.map(revocationRow);
  }

  /** Reads the revocations from the database. Call it when the table of tokens has changed. */
  reload(): void {
    const stored = new Map(readRevocations(this.#database).map((it) => [it.id, it]));
    const sizeBefore = this.#byId.size;
    for (const [id, revocation] of stored) this.#byId.set(id, revocation);
    this.#missing = [...this.#byId.values()].filter(({ id }) => !stored.has(id));
    this.#storedCount = stored.size;
    if (this.#byId.size > sizeBefore) for (const listener of this.#listeners) listener();
  }
}
