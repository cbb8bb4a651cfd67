/**
 * Holds the portals of one PostgreSQL session by name. A portal is a prepared statement with values bound to its
 * parameters. Once its query has started, a portal may occupy a query process, so it must be closed to free that.
 */
import type { Bound } from "../request.ts";
import { PostgresError } from "./errors.ts";
import type { Prepared } from "./prepared-statements.ts";
import type { Result } from "./result.ts";

export interface Portal {
  readonly prepared: Prepared;
  readonly values: readonly Bound[];
  /** The formats in which the client wants the result columns: 0 for text and 1 for binary. */
  readonly formats: readonly number[];
  /** Set once the first Describe or Execute has started the query. */
  result?: Result;
}

export class Portals {
  readonly #portals = new Map<string, Portal>();

  get size(): number {
    return this.#portals.size;
  }

  /** The caller must first close any portal of the same name. */
  add(name: string, portal: Portal): void {
    this.#portals.set(name, portal);
  }

  get(name: string): Portal {
    const portal = this.#portals.get(name);
    if (portal !== undefined) return portal;
    throw new PostgresError(
      "34000",
      `portal "${name}" does not exist`,
      "A portal lasts until the end of its transaction.",
    );
  }

  closeAll(): Promise<void> {
    return this.close(this.#portals.keys());
  }

  async close(names: Iterable<string>): Promise<void> {
    for (const name of names) {
      await this.#portals.get(name)?.result?.close();
      this.#portals.delete(name);
    }
  }
}
