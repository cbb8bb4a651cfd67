/**
 * Adds and deletes the rows that a region publishes to the global index, one per app. A region may have only `appsMax`
 * rows, so further apps wait in the overflow until there is room. Each method returns the changes to publish.
 */
import { assert, type Hlc } from "@patina/base";
import type { SummaryConfig } from "./config.ts";
import type { Overflow } from "./overflow.ts";
import type { PlacementClass, Row, Rows } from "./rows.ts";
import type { SummaryEffect } from "./summary-messages.ts";
import { WithdrawnStamps } from "./withdrawn-stamps.ts";

export class RowSlots {
  readonly #config: SummaryConfig;
  readonly #rows: Rows;
  readonly #overflow: Overflow;
  /** The timestamps of deleted rows. A returning app's row must be later, or the index would ignore it. */
  readonly #withdrawn: WithdrawnStamps;

  constructor(config: SummaryConfig, rows: Rows, overflow: Overflow) {
    this.#config = config;
    this.#rows = rows;
    this.#overflow = overflow;
    this.#withdrawn = new WithdrawnStamps(config.withdrawnMax);
  }

  get rowCount(): number {
    return this.#rows.size;
  }

  /** `appClass` is `serving` or `standby`, and `highWater` is the timestamp of the app's latest change. */
  add(app: string, appClass: PlacementClass, highWater: Hlc): SummaryEffect[] {
    if (this.#rows.size >= this.#config.appsMax) {
      const shouldReport = this.#overflow.add({ app, class: appClass, highWater });
      return shouldReport ? [{ kind: "refused", app }] : [];
    }
    const existsInRegion = true;
    const timestamp = this.#withdrawn.takeTimestampForNewRow(app, highWater);
    return [publishEffect(this.#rows.add(app, appClass, timestamp, existsInRegion))];
  }

  /** The row's app must have disappeared from the region, which clears `isObserved`. */
  delete(row: Row): SummaryEffect {
    assert(!row.isObserved, "an app that is there is not withdrawn");
    this.#rows.delete(row);
    this.#withdrawn.note(row.app, row.highWater);
    return { kind: "withdraw", app: row.app, highWater: row.highWater };
  }

  admitWaitingApps(): SummaryEffect[] {
    const effects: SummaryEffect[] = [];
    const room = this.#config.appsMax - this.#rows.size;
    for (const it of this.#overflow.take(room)) effects.push(...this.add(it.app, it.class, it.highWater));
    return effects;
  }
}

export function publishEffect({ app, class: appClass, highWater }: Row): SummaryEffect {
  return { kind: "publish", app, class: appClass, highWater };
}
