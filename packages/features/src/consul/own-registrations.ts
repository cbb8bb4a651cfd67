/** The catalog follows the rows with a short delay. Lookups wait that out for this worker's registrations, which Consul's clients expect to see at once. */
import type { ChangedRow } from "@patina/base";
import type { Self } from "@patina/consul-protocol";
import { rowPrefix } from "@patina/endpoints";
import type { Catalog } from "@patina/view";
import type { Answers } from "./answers.js";

/** After this time, a lookup gets the catalog as it is. */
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

  /** Takes the rows of a local write. Only those that a request to the registrar can name delay a lookup. */
  note(rows: readonly ChangedRow[]): void {
    const prefixes = ["consul", "file"].map((source) => rowPrefix(this.#self.node, source));
    const own = rows.filter(({ key }) => prefixes.some((prefix) => String(key[0]).startsWith(prefix)));
    for (const app of new Set(own.flatMap((it) => [it.app ?? [], it.appBefore ?? []].flat()))) {
      const name = app.toLowerCase();
      const arrival = new Promise<void>((resolve) => {
        this.#catalog.whenCurrent(this.#self.datacenter, app, CURRENT_WITHIN_MS, resolve);
      }).then(() => {
        this.#answers.expire(app);
        if (this.#pending.get(name) === arrival) this.#pending.delete(name);
      });
      this.#pending.set(name, arrival);
    }
  }

  /** Returns undefined if there is nothing to wait for. Without a service, it covers all of them. */
  pending(service: string | undefined): Promise<unknown> | undefined {
    if (this.#pending.size === 0) return undefined;
    return service === undefined ? Promise.all(this.#pending.values()) : this.#pending.get(service.toLowerCase());
  }
}
