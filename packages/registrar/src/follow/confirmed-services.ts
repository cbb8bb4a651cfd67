/**
 * Keeps the list of a Consul agent's services that is safe to copy to Patina's rows. A service can be missing from a
 * poll although it still exists, for example during a reload, or if the token has lost a permission. To avoid deleting
 * its row, `update` passes each poll through three filters:
 *
 * 1. A missing service or check keeps its last state while `consul reload` could explain the loss.
 * 2. A service that is still missing is dropped only if Consul, asked directly, says that it is gone.
 * 3. Any change must appear in two consecutive polls.
 *
 * `FollowedConsul` calls the methods one at a time. An "entry" is a service with the results of its checks.
 */
import { setTimeout as delay } from "node:timers/promises";
import { AbsenceChecks } from "./absence-checks.js";
import type { AgentPoller } from "./agent-poller.js";
import { agreed, type Entries, entriesOf, isAlike, isPlain } from "./agent-state.js";
import type { ConsulApi } from "./consul-api.js";
import { SteadyView } from "./reloading.js";

/** The interval between polls while a change is waiting to be confirmed. */
export const CONFIRM_AFTER_MS = 150;
/** A listing fails if an existing row's service is neither found nor confirmed as gone after this many polls. */
const POLLS_MAX = 200;

/** The names of the services that have a row in Patina, by service id. */
export type Names = ReadonlyMap<string, string>;

export class ConfirmedServices {
  /** The result, by service id. It stays the same object for as long as nothing changes. */
  entries: Entries = new Map();
  /** Whether the last poll left no change waiting to be confirmed. */
  isSettled = false;
  readonly #poller: AgentPoller;
  /** Consul's latest lists, in which anything that disappears stays for a grace period, in case of a reload. */
  readonly #viewWithoutReloads = new SteadyView();
  readonly #absences: AbsenceChecks;
  /** The entries of the last poll, or undefined before the first. They are confirmed if the next poll agrees. */
  #lastPollEntries: Entries | undefined;
  /** From Patina's rows. After a restart, only they still have the name of a service that Consul no longer lists. */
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
    // Filter 1: start the grace period of whatever this poll lacks.
    view.observe(snapshot);

    // Filter 2: ask Consul about each service whose grace period is over.
    const goneIds: string[] = [];
    for (const id of view.lost) {
      const name = this.entries.get(id)?.service?.app ?? this.#namesInRows.get(id);
      if (await this.#absences.isGone(id, name)) goneIds.push(id);
      else view.keep(id); // It still exists, so it gets a new grace period.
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
    const agreedEntries = agreed(this.entries, this.#lastPollEntries ?? new Map(), polledEntries);
    if (!areAlike(agreedEntries, this.entries)) this.entries = agreedEntries;
    this.#lastPollEntries = polledEntries;
    this.isSettled = !view.hasPendingChanges && areAlike(agreedEntries, polledEntries);
  }

  /**
   * Call this before copying `entries` to the rows. After a restart, `entries` is empty, and copying it would delete
   * every row. This therefore polls until each row's service is confirmed as present or gone, unless it already is.
   */
  async resolveRows(rows: Names): Promise<void> {
    this.#namesInRows = rows;
    this.#absences.forgetDeletedRows(rows);
    for (let polls = 0; ; polls++) {
      const unresolved = this.#unresolvedIds(rows);
      const hasPolled = this.#lastPollEntries !== undefined;
      if (unresolved.length === 0 && hasPolled) return;
      if (polls === POLLS_MAX) throw new Error(`Consul's service ${unresolved[0]} keeps changing`);
      // A service that vanished before our first poll would never be missed. Add it, so that the filters check it.
      for (const id of unresolved) this.#viewWithoutReloads.expect(id);
      await delay(CONFIRM_AFTER_MS);
      await this.update();
    }
  }

  #unresolvedIds(rows: Names): string[] {
    // Services that are not mirrored, such as proxies, will never be confirmed, so do not wait for them.
    const { services } = this.#viewWithoutReloads.snapshot();
    const unmirroredIds = new Set(services.flatMap((it) => (isPlain(it) ? [] : it.ID)));
    const isConfirmed = (id: string): boolean => this.entries.has(id) || this.#absences.wasConfirmedGone(id);
    return [...rows.keys()].filter((id) => !isConfirmed(id) && !unmirroredIds.has(id));
  }
}

function areAlike(a: Entries, b: Entries): boolean {
  return a.size === b.size && [...a].every(([id, entry]) => isAlike(entry, b.get(id)));
}
