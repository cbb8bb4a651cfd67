/**
 * Keeps the list of a Consul agent's services that is safe to copy to Patina's rows. A service can be missing from a
 * poll although it still exists, for example during a reload, or if the token has lost a permission. To avoid deleting
 * its row, `update` passes each poll through three filters:
 *
 * 1. A missing service or check keeps its last state while `consul reload` could explain the loss.
 * 2. A service that is still missing is dropped only if Consul, asked directly, says that it is gone.
 * 3. Any change must appear in two consecutive polls.
 *
 * A restarted process has confirmed nothing yet, although its rows still exist. `pollUntilRowsConfirmed` therefore
 * repeats `update` until every row is accounted for. Calls of these methods must not overlap.
 */
import { setTimeout as delay } from "node:timers/promises";
import { AbsenceChecks } from "./absence-checks.ts";
import type { AgentPoller } from "./agent-poller.ts";
import {
  updateWherePollsAgree,
  type Entries,
  entriesOf,
  equalsIgnoringOutputText,
  shouldMirror,
} from "./agent-state.ts";
import type { ConsulApi } from "./consul-api.ts";
import { SteadyView } from "./reloading.ts";

/** The interval between polls while a change is waiting to be confirmed. */
export const CONFIRM_AFTER_MS = 150;
/** The most polls that `pollUntilRowsConfirmed` makes before it throws. */
const POLLS_MAX = 200;

/** The names of the services that have a row in Patina, by service id. */
export type Names = ReadonlyMap<string, string>;

export class ConfirmedServices {
  /** The confirmed services with their checks' results, by id. This stays the same object while nothing changes. */
  entries: Entries = new Map();
  /** Whether the last poll left no change waiting to be confirmed. */
  isSettled = false;
  readonly #poller: AgentPoller;
  /** Consul's services and checks. An item that disappears stays in this view for a grace period (filter 1). */
  readonly #viewWithoutReloads = new SteadyView();
  readonly #absences: AbsenceChecks;
  /** The entries of the last poll, or undefined before the first poll. The next poll confirms them if it agrees. */
  #lastPollEntries: Entries | undefined;
  /**
   * The service names in Patina's rows. Filter 2 needs a missing service's name to ask Consul about the service. After
   * a restart, only the service's row still has that name.
   */
  #namesInRows: Names = new Map();

  constructor(api: ConsulApi, poller: AgentPoller) {
    this.#poller = poller;
    this.#absences = new AbsenceChecks(api);
  }

  /** Polls Consul once, and returns the confirmed entries. */
  async update(): Promise<Entries> {
    const view = this.#viewWithoutReloads;
    const snapshot = await this.#poller.poll();
    for (const { ID } of snapshot.services) this.#absences.markListed(ID);
    // Filter 1: start a grace period for each service or check that this poll lacks.
    view.observe(snapshot);

    // Filter 2: ask Consul about each service that is still missing after its grace period (`lostServiceIds`).
    const goneIds: string[] = [];
    for (const id of view.lostServiceIds) {
      const name = this.entries.get(id)?.service?.app ?? this.#namesInRows.get(id);
      if (await this.#absences.isGone(id, name)) goneIds.push(id);
      else view.resetGracePeriod(id); // The service still exists, so it gets a new grace period.
    }
    view.forget(goneIds);

    this.#acceptChangesSeenTwice();
    return this.entries;
  }

  /** Filter 3: an entry takes its new state if the previous poll and this one agree, and otherwise stays as it is. */
  #acceptChangesSeenTwice(): void {
    const view = this.#viewWithoutReloads;
    const { services, checks } = view.snapshot();
    const polledEntries = entriesOf(services, checks);
    const agreedEntries = updateWherePollsAgree(this.entries, this.#lastPollEntries ?? new Map(), polledEntries);
    if (!areAlike(agreedEntries, this.entries)) this.entries = agreedEntries;
    this.#lastPollEntries = polledEntries;
    this.isSettled = !view.hasPendingChanges && areAlike(agreedEntries, polledEntries);
  }

  /** Polls until each row's service is confirmed as present or gone. Call this before copying `entries` to the rows. */
  async pollUntilRowsConfirmed(rows: Names): Promise<void> {
    this.#namesInRows = rows;
    this.#absences.forgetDeletedRows(rows);
    for (let polls = 0; ; polls++) {
      const unresolved = this.#unresolvedIds(rows);
      const hasPolled = this.#lastPollEntries !== undefined;
      if (unresolved.length === 0 && hasPolled) return;
      if (polls === POLLS_MAX) throw new Error(`Consul's service ${unresolved[0]} keeps changing`);
      // If `web` has a row but vanished before the first poll, the view would never miss it. So tell the view about it.
      for (const id of unresolved) this.#viewWithoutReloads.expect(id);
      await delay(CONFIRM_AFTER_MS);
      await this.update();
    }
  }

  #unresolvedIds(rows: Names): string[] {
    // Some services, such as proxies, are never copied to rows. They never enter `entries`, so do not wait for them.
    const { services } = this.#viewWithoutReloads.snapshot();
    const unmirroredIds = new Set(services.flatMap((it) => (shouldMirror(it) ? [] : it.ID)));
    const isConfirmed = (id: string): boolean => this.entries.has(id) || this.#absences.wasConfirmedGone(id);
    return [...rows.keys()].filter((id) => !isConfirmed(id) && !unmirroredIds.has(id));
  }
}

function areAlike(a: Entries, b: Entries): boolean {
  return a.size === b.size && [...a].every(([id, entry]) => equalsIgnoringOutputText(entry, b.get(id)));
}
