/** Reads apps from the region's tables for the border and the API: their classes, machines, and high-water marks. */
import { AppError, type Hlc, type SqlValue } from "@patina/base";
import { quoteName, sqlError, type SqliteStore } from "@patina/store";
import { hasMovedLately } from "../moves/notes.js";
import { PLACEMENT_VIEW } from "../tier.js";
import { ViewDefinition } from "./view-definition.js";

export type PlacementClass = "serving" | "standby";

export interface AppPlacement {
  readonly app: string;
  readonly class: PlacementClass;
}

/** The last readable class of an app; undefined if there was none. */
export type LastClass = (app: string) => PlacementClass | undefined;

export const ALL_APPS = `SELECT app, class FROM ${PLACEMENT_VIEW} ORDER BY app`;

/** Users define the view, so it may fail on some rows. Then an app keeps its last class. */
export class Detail {
  readonly #store: SqliteStore;
  readonly #lastClass: LastClass;
  readonly #definition: ViewDefinition;
  /** Every changed app asks for it. */
  #view: { readonly schema: string; readonly isThere: boolean } | undefined;

  constructor(store: SqliteStore, lastClass: LastClass = () => undefined) {
    this.#store = store;
    this.#lastClass = lastClass;
    this.#definition = new ViewDefinition(store);
  }

  /** False if the schema has no such view, so that there are no apps to publish. A later schema may have one. */
  get hasView(): boolean {
    const schema = this.#store.schemas.sql;
    if (this.#view?.schema !== schema) {
      const sql = "SELECT 1 FROM sqlite_schema WHERE type = 'view' AND name = ?";
      this.#view = { schema, isThere: this.#store.read(sql, [PLACEMENT_VIEW]).length > 0 };
    }
    return this.#view.isThere;
  }

  /** Changes when the view, or a column that it uses, changes; undefined without a view. */
  get definition(): number | undefined {
    return this.#definition.version;
  }

  /** Every app named in a row, whatever the view returns. */
  named(): string[] {
    return [...new Set(this.nameQueries().flatMap((sql) => this.#store.read(sql).map(([app]) => String(app))))];
  }

  nameQueries(): string[] {
    return this.#store.apps.tables().map((table) => {
      const column = quoteName(this.#store.apps.column(table) ?? "app");
      return `SELECT DISTINCT ${column} FROM ${quoteName(table)} WHERE ${column} IS NOT NULL`;
    });
  }

  hasMoreAppsThan(count: number): boolean {
    const beyond = this.#readView(`SELECT 1 FROM ${PLACEMENT_VIEW} LIMIT 1 OFFSET ?`, [BigInt(count)]);
    return beyond !== "unreadable" && beyond.length > 0;
  }

  /** Without apps that were never readable. */
  apps(): AppPlacement[] {
    if (!this.hasView) return [];
    const rows = this.#readView(ALL_APPS);
    if (rows !== "unreadable") return rows.map(placementOf);
    return this.named().flatMap((app) => {
      const last = this.#lastClass(app);
      return last === undefined ? [] : { app, class: last };
    });
  }

  /** Undefined if the app is absent. Throws `not-ready` if its class was never readable. */
  app(app: string): AppPlacement | undefined {
    const read = this.classOf(app);
    // Readers learn from this region where a machine went, until the other region's answers have reached them.
    if (read === undefined) return hasMovedLately(this.#store, app) ? { app, class: "standby" } : undefined;
    const known = read === "unreadable" ? this.#lastClass(app) : read;
    if (known !== undefined) return { app, class: known };
    throw new AppError("not-ready", `${PLACEMENT_VIEW} fails on the rows of app ${app}`, {
      hint: "Correct that row, or the view.",
    });
  }

  classOf(app: string): PlacementClass | "unreadable" | undefined {
    if (!this.hasView) return undefined;
    const rows = this.#readView(`SELECT class FROM ${PLACEMENT_VIEW} WHERE app = ? LIMIT 1`, [app]);
    if (rows === "unreadable") return rows;
    const [row] = rows;
    return row === undefined ? undefined : classFrom(row[0]);
  }

  #readView(sql: string, params: SqlValue[] = []): SqlValue[][] | "unreadable" {
    try {
      return this.#store.read(sql, params);
    } catch (thrown) {
      if (sqlError(thrown).code !== "sql-error") throw thrown;
      return "unreadable";
    }
  }

  /** The highest stamp of the app's rows, including deleted ones. Equal data gives the same number on every agent. */
  highWater(app: string): Hlc {
    let high = 0n;
    for (const table of this.#store.apps.tables()) {
      const stamp = this.#store.apps.highWater(table, app);
      if (stamp > high) high = stamp;
    }
    return high;
  }
}

export function placementOf([app, cls]: readonly SqlValue[]): AppPlacement {
  return { app: String(app), class: classFrom(cls) };
}

function classFrom(value: SqlValue | undefined): PlacementClass {
  return value === "serving" ? "serving" : "standby";
}
