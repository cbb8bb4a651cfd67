/**
 * Gives Consul's clients read-your-writes behaviour for services registered on this worker. A client expects a lookup
 * to show a service as soon as it has registered it, but the in-memory catalog lags slightly behind the database. This
 * file tracks the registrations that have not reached the catalog yet, so that lookups can wait for them.
 */
import type { ChangedRow } from "@patina/base";
import type { Self } from "@patina/consul-protocol";
import { rowPrefix } from "@patina/endpoints";
import type { Catalog } from "@patina/view";
import type { Answers } from "./answers.ts";

/** The longest that a lookup waits. After that, it is served from the catalog as it is. */
const CURRENT_WITHIN_MS = 1000;

export class OwnRegistrations {
  readonly #catalog: Catalog;
  readonly #answers: Answers;
  readonly #self: Self;
  /** The changes that are on their way to the catalog, by their app's name in lower case. */
  readonly #pending = new Map<string, Promise<void>>();

  constructor(catalog: Catalog, answers: Answers, self: Self) {
    this.#catalog = catalog;
    this.#answers = answers;
    this.#self = self;
  }

  /**
   * Records the rows of a local write. Only rows whose ids begin with `WORKER/consul/` or `WORKER/file/` delay a
   * lookup, because a Consul client's request can change no others.
   */
  trackLocalWrite(rows: readonly ChangedRow[]): void {
    const prefixes = ["consul", "file"].map((source) => rowPrefix(this.#self.node, source));
    const registrarRows = rows.filter(({ key }) => prefixes.some((prefix) => String(key[0]).startsWith(prefix)));
    // A row that has changed its app affects both the new app and the previous one.
    for (const app of new Set(registrarRows.flatMap((it) => [it.app ?? [], it.appBefore ?? []].flat()))) {
      const name = app.toLowerCase();
      const arrival = new Promise<void>((resolve) => {
        this.#catalog.whenCurrent(this.#self.datacenter, app, CURRENT_WITHIN_MS, resolve);
      }).then(() => {
        this.#answers.expire(app); // Otherwise a response that is slow to compute could be reused for a while.
        // A later change of the same app may have replaced this entry, and must then stay pending.
        if (this.#pending.get(name) === arrival) this.#pending.delete(name);
      });
      this.#pending.set(name, arrival);
    }
  }

  /**
   * Returns a promise for the pending changes of one service, or of all if none is given. Undefined if there are none.
   */
  pending(service: string | undefined): Promise<unknown> | undefined {
    if (this.#pending.size === 0) return undefined;
    return service === undefined ? Promise.all(this.#pending.values()) : this.#pending.get(service.toLowerCase());
  }
}
