/** Reads apps from the region's tables for the border and the API: their classes, machines, and high-water marks. */
import { AppError, type Hlc, type SqlValue } from "@patina/base";
import { quoteName, sqlError, type SqliteStore } from "@patina/database";
import { hasMovedLately } from "../moves/notes.js";
import { PLACEMENT_VIEW } from "../tier.js";
import { derivedView } from "./derived-view.js";
import { ViewDefinition } from "./view-definition.js";

export type PlacementClass = "serving" | "standby";

export interface AppPlacement {
  readonly app: string;
  readonly class: PlacementClass;
}

/** The last readable class of an app; undefined if there was none. */
export type LastClass = (app: string) => PlacementClass | undefined;

/** Users define the view, so it may fail on some rows. Then an app keeps its last class. */
export class Detail {
  readonly #store: SqliteStore;
  readonly #lastClass: LastClass;
  readonly #definition: ViewDefinition;
  /** Every changed app asks for it. */
  #view: { readonly schema: string; readonly source: string | undefined } | undefined;

  constructor(store: SqliteStore, lastClass: LastClass = () => undefined) {
    this.#store = store;
    this.#lastClass = lastClass;
    this.#definition = new ViewDefinition(store);
  }

  /** The schema's view or the derived one, for a FROM clause. Undefined if the schema has no apps; a later one may. */
  get #source(): string | undefined {
    const schema = this.#store.schemas.sql;
    if (this.#view?.schema !== schema) {
      const sql = "SELECT 1 FROM sqlite_schema WHERE type = 'view' AND lower(name) = ?";
      const isOwn = this.#store.read(sql, [PLACEMENT_VIEW]).length > 0;
      const derived = derivedView(this.#store);
      this.#view = { schema, source: isOwn ? PLACEMENT_VIEW : derived && `(${derived})` };
    }
    return this.#view.source;
  }

  /** Why the schema lets the region publish no app at all; undefined if it can. */
  get schemaFault(): string | undefined {
    if (this.#store.apps.tables().length === 0)
      return `this region publishes no apps, because no table of its schema has the comment \`-- @app COLUMN\`: add it with \`patina schema apply FILE --region ${this.#store.cluster.name}\``;
    if (this.#readView(`SELECT app, class FROM ${this.#source} LIMIT 0`) !== "unreadable") return undefined;
    return `this region publishes no apps, because the view ${PLACEMENT_VIEW} does not give the columns app and class: correct or remove it with \`patina schema apply FILE --region ${this.#store.cluster.name}\``;
  }

  /** Names the tables whose machines have addresses, and which the schema's own view does not read. Undefined without any. */
  unpublishedTables(addressColumn: string): string | undefined {
    if (this.#source !== PLACEMENT_VIEW) return undefined;
    const hasAddress = (table: string): boolean =>
      this.#store.columns(table).some((it) => it.toLowerCase() === addressColumn.toLowerCase());
    const unread = this.#store.apps.machineTables().filter((it) => hasAddress(it) && !this.#definition.reads(it));
    if (unread.length === 0) return undefined;
    return `apps that have machines only in ${unread.join(", ")} are not published, because the view ${PLACEMENT_VIEW} does not read these tables: extend or remove the view with \`patina schema apply FILE --region ${this.#store.cluster.name}\`, or mark the tables of machines with \`-- @machines\``;
  }

  get allAppsQuery(): string {
    return `SELECT app, class FROM ${this.#source} ORDER BY app`;
  }

  /**
   * Changes when the view, or a column that it uses, changes. A region without apps still announces itself, or `patina status` would not
   * find it. Undefined if only this member has none, because it lacks the cluster's schema: it would withdraw the apps of the others.
   */
  get definition(): number | undefined {
    return this.#definition.version ?? (this.#store.schemas.unadopted === undefined ? 0 : undefined);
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
    const beyond = this.#readView(`SELECT 1 FROM ${this.#source} LIMIT 1 OFFSET ?`, [BigInt(count)]);
    return beyond !== "unreadable" && beyond.length > 0;
  }

  /** Without apps that were never readable. */
  apps(): AppPlacement[] {
    const rows = this.#readView(this.allAppsQuery);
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
    const read = (name: SqlValue) => this.#readView(`SELECT class FROM ${this.#source} WHERE app = ? LIMIT 1`, [name]);
    const asText = read(app);
    // A union of tables compares a column of numbers with text without converting either.
    const rows = asText.length === 0 && /^(0|[1-9]\d{0,17})$/.test(app) ? read(BigInt(app)) : asText;
    if (rows === "unreadable") return rows;
    const [row] = rows;
    return row === undefined ? undefined : classFrom(row[0]);
  }

  #readView(sql: string, params: SqlValue[] = []): SqlValue[][] | "unreadable" {
    if (this.#source === undefined) return [];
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
