/** The credentials that were revoked for good. The set only grows: an agent writes a revocation again if its row goes missing. */
import type { Revocation } from "@patina/api";
import { AppError, type RowWrite } from "@patina/base";
import { hostOf } from "@patina/security";
import type { SqliteStore } from "@patina/database";
import { systemNow } from "@patina/system";
import { countRevocations, readRevocations, revocationRow } from "./token-rows.js";

/** Further revocations are refused. Only hosts, certificates and operators' tokens need one. */
const REVOCATIONS_MAX = 20_000;

export class Revocations {
  readonly #store: Pick<SqliteStore, "read">;
  readonly #byId = new Map<string, Revocation>();
  readonly #listeners: (() => void)[] = [];
  #missing: readonly Revocation[] = [];
  #stored = 0;

  constructor(store: Pick<SqliteStore, "read">) {
    this.#store = store;
    this.reload();
  }

  has(id: string): boolean {
    return this.#byId.has(id);
  }

  /** The latest first. */
  list(): readonly Revocation[] {
    return [...this.#byId.values()].toSorted((a, b) => b.atMs - a.atMs);
  }

  /** The revoked nodes of a cluster, sorted. */
  hostsOf(cluster: string): readonly string[] {
    const hosts = [...this.#byId.keys()].flatMap((id) => hostOf(id) ?? []);
    return hosts.flatMap((host) => (host.cluster === cluster ? host.node : [])).sort();
  }

  onGrown(listener: () => void): void {
    this.#listeners.push(listener);
  }

  /** The rows that revoke these credentials, if they are not revoked yet. Throws `too-many`. */
  adding(ids: readonly string[], by: string): RowWrite[] {
    const fresh = [...new Set(ids)].filter((id) => !this.#byId.has(id));
    if (fresh.length > 0 && this.#byId.size + fresh.length > REVOCATIONS_MAX) {
      throw new AppError(
        "too-many",
        `this cluster has ${this.#byId.size} revocations, and can keep ${REVOCATIONS_MAX}`,
        {
          hint: "Replace the authority instead: `patina fleet rotate --region REGION`.",
        },
      );
    }
    return fresh.map((id) => revocationRow({ id, by, atMs: systemNow().wallMs }));
  }

  /** The rows that went missing. It also finds rows that arrived without an event, as in a merge of two copies. */
  look(): RowWrite[] {
    if (countRevocations(this.#store) !== this.#stored) this.reload();
    return this.#missing.map(revocationRow);
  }

  /** Call it when the table has changed. */
  reload(): void {
    const stored = new Map(readRevocations(this.#store).map((it) => [it.id, it]));
    const { size } = this.#byId;
    for (const [id, revocation] of stored) this.#byId.set(id, revocation);
    this.#missing = [...this.#byId.values()].filter(({ id }) => !stored.has(id));
    this.#stored = stored.size;
    if (this.#byId.size > size) for (const listener of this.#listeners) listener();
  }
}
