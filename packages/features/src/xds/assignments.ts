/**
 * Maintains the endpoint lists that xDS clients (Envoy and gRPC) subscribe to; xDS calls such a list an assignment. A
 * list depends on the requested name and on the client's region, so all clients with the same pair share one entry, and
 * each update is encoded only once. Entries are rebuilt when their app changes in the view, the agent's cache of
 * subscribed apps. `conversation.ts` sends them to the individual clients.
 */
import { AppError, asAppError, FairShares } from "@patina/base";
import type { ConsulName, EndpointRules } from "@patina/endpoints";
import { type Cancel, type Clock, ThrottledApps, type AppSnapshot, type View } from "@patina/view";
import { HostNames } from "../host-names.js";
import type { AddressRewriter } from "../own-name.js";
import { localitiesOf, ReturnedRegions } from "./localities.js";
import { encodeAssignment } from "./messages.js";
import { type Readings, readingsOf } from "./readings.js";

export const defaultAssignmentLimits = {
  /** The most pairs of an app and a client region. Further subscriptions are rejected with `too-many`. */
  pairsMax: 50_000,
  /**
   * Extra pairs that only callers with fewer than `reserveShare` pairs may use, so that one caller cannot lock out the
   * rest. Existing pairs are never evicted, because their clients would keep outdated lists without knowing.
   */
  reserve: 10_000,
  reserveShare: 1000,
};

/** The shortest interval between two updates of one app, because a deployment changes it many times in a row. */
const GAP_MS = 20;
/** How long one app's lists are rebuilt before other apps get a turn, even if some client regions are still waiting. */
const TURN_MS = 20;
/** A list that could not be built is retried after this time. */
const RETRY_MS = 1000;
/** Host names are looked up again after this time. */
const NAMES_KEEP_MS = 5000;
/**
 * An agent that has just started may know only some regions. A client that already has a list therefore keeps it for
 * this long, or until this agent's list is complete and current.
 */
const WARMING_MS = 15_000;

export interface Subscription {
  /**
   * Returns the encoded list, or undefined if the client should keep its own. `hasList` says whether it connected with
   * one.
   */
  readonly latest: (hasList: boolean) => Uint8Array | undefined;
  readonly end: () => void;
}

/** The shared state for one name and one client region. */
interface AssignmentEntry {
  /** The name that clients ask for. */
  readonly app: string;
  /** The possible interpretations of the name. The first whose app exists is used, or else the last. */
  readonly readings: Readings;
  /** The clients' region. */
  readonly near: string | undefined;
  readonly listeners: Set<() => void>;
  /** Stops the entry's watches and its warm-up timer, when its last listener leaves. */
  readonly ends: Cancel[];
  /** Remembers which regions were lost and came back, so that clients can be made to reconnect to them. */
  readonly returns: ReturnedRegions;
  /** The last encoded list. It is kept while the app's state is `unknown`. */
  bytes: Uint8Array | undefined;
  /** The app state from which `bytes` was built. It stays the same object if only irrelevant columns change. */
  seen: AppSnapshot | undefined;
  hostNames: ReadonlySet<string>;
  /** `awaited` while an update is waiting for new host names to resolve, and `overdue` once that wait is over. */
  names: "known" | "awaited" | "overdue";
  /** Whether `WARMING_MS` has passed since the entry was created. */
  isWarm: boolean;
  /** Whether this list may replace one that a client got earlier, possibly from another agent. */
  isTrusted: boolean;
  /** Set if the last update failed. */
  cancelRetry: Cancel | undefined;
}

export interface AssignmentParts {
  readonly view: View;
  readonly rules: EndpointRules;
  /** The worker's region. Undefined on a router. */
  readonly ownRegion?: string | undefined;
  readonly clock: Clock;
  /** Reports that an app's list could not be built. Its clients keep their current lists. */
  readonly onFault: (app: string, error: AppError) => void;
  readonly forOthers?: AddressRewriter | undefined;
  readonly limits?: typeof defaultAssignmentLimits;
}

export class Assignments {
  readonly #parts: AssignmentParts;
  readonly #entries = new Map<string, AssignmentEntry>();
  readonly #shares = new FairShares<AssignmentEntry>();
  /** The entries that are waiting to be updated, by app. */
  readonly #outdated = new Map<string, Set<AssignmentEntry>>();
  readonly #changed: ThrottledApps;
  readonly #hosts: HostNames;
  #cancelLookups: Cancel | undefined;

  constructor(parts: AssignmentParts) {
    this.#parts = parts;
    this.#changed = new ThrottledApps(parts.clock, GAP_MS, (app) => this.#takeTurn(app));
    this.#hosts = new HostNames({
      keepMs: NAMES_KEEP_MS,
      forOthers: parts.forOthers,
      nowMs: () => parts.clock.monotonicMs(),
      onChanged: (name) => {
        for (const entry of this.#entries.values()) if (entry.hostNames.has(name)) this.#invalidate(entry);
      },
    });
    this.#renewNames();
  }

  /**
   * Calls `listener` whenever `latest` may have changed. `share` identifies the caller. Throws `bad-request` and
   * `too-many`.
   */
  subscribe(
    app: string,
    near: string | undefined,
    share: string,
    listener: () => void,
    readings: Readings = readingsOf(app),
  ): Subscription {
    const key = JSON.stringify([app, near, readings.map((it) => it.app)]);
    const entry = this.#entries.get(key) ?? this.#createEntry({ app, near, readings }, share);
    this.#entries.set(key, entry);
    entry.listeners.add(listener);
    this.#shares.hold(entry, share);
    return {
      latest: (hasList) => (hasList && !entry.isTrusted ? undefined : entry.bytes),
      end: () => {
        if (!entry.listeners.delete(listener)) return;
        this.#shares.release(entry, share);
        if (entry.listeners.size > 0) return;
        this.#entries.delete(key);
        this.#outdated.get(app)?.delete(entry);
        entry.cancelRetry?.();
        for (const end of entry.ends) end();
      },
    };
  }

  close(): void {
    this.#changed.clear();
    this.#cancelLookups?.();
    this.#hosts.close();
  }

  #createEntry(wanted: Pick<AssignmentEntry, "app" | "near" | "readings">, share: string): AssignmentEntry {
    const { clock, limits: { pairsMax, reserve, reserveShare } = defaultAssignmentLimits } = this.#parts;
    if (this.#entries.size >= pairsMax + (this.#shares.itemsOf(share).size < reserveShare ? reserve : 0)) {
      throw new AppError("too-many", `xDS clients already subscribe to ${this.#entries.size} apps at this agent`, {
        hint: "The endpoint list will be sent when there is room. You can also use another agent.",
      });
    }
    const unwatch = this.#watch(wanted.readings, () => this.#scheduleUpdate(entry));
    const cancel = clock.after(WARMING_MS, () => {
      entry.isWarm = true;
      this.#invalidate(entry);
    });
    const state = { bytes: undefined, hostNames: new Set<string>(), isWarm: false, isTrusted: false };
    const entry: AssignmentEntry = {
      ...wanted,
      listeners: new Set(),
      ends: [...unwatch, cancel],
      names: "known",
      seen: undefined,
      cancelRetry: undefined,
      returns: new ReturnedRegions(),
      ...state,
    };
    this.#invalidate(entry);
    return entry;
  }

  /** Watches every app that a name may mean, or none if any of them fails. Throws `bad-request` and `too-many`. */
  #watch(readings: Readings, listener: () => void): Cancel[] {
    const ends: Cancel[] = [];
    try {
      for (const { app } of readings) ends.push(this.#parts.view.watch(app, listener, "endpoints"));
      return ends;
    } catch (thrown) {
      for (const end of ends) end();
      throw thrown;
    }
  }

  /**
   * Picks the first reading whose app exists or is still loading, or else the last, and returns it with that app's
   * state.
   */
  #chooseReading([reading, next, ...more]: Readings): { readonly reading: ConsulName; readonly seen: AppSnapshot } {
    const seen = this.#parts.view.peek(reading.app, "endpoints");
    const isChosen = next === undefined || seen.isPending || seen.placement.regions.length > 0;
    return isChosen ? { reading, seen } : this.#chooseReading([next, ...more]);
  }

  /** Schedules a rebuild even if the app's state has not changed. */
  #invalidate(entry: AssignmentEntry): void {
    entry.seen = undefined;
    this.#scheduleUpdate(entry);
  }

  #scheduleUpdate(entry: AssignmentEntry): void {
    const { app } = entry;
    this.#outdated.set(app, (this.#outdated.get(app) ?? new Set<AssignmentEntry>()).add(entry));
    this.#changed.add(app);
  }

  /** Updates an app's outdated entries for up to `TURN_MS`, and queues the app again if some remain. */
  #takeTurn(app: string): void {
    const { clock } = this.#parts;
    const outdated = this.#outdated.get(app) ?? new Set<AssignmentEntry>();
    const untilMs = clock.monotonicMs() + TURN_MS;
    for (const entry of [...outdated]) {
      outdated.delete(entry);
      if (entry.listeners.size > 0) this.#tryUpdate(entry);
      if (clock.monotonicMs() >= untilMs) break;
    }
    if (outdated.size > 0) this.#changed.add(app);
    else this.#outdated.delete(app);
  }

  #tryUpdate(entry: AssignmentEntry): void {
    entry.cancelRetry?.();
    try {
      this.#update(entry);
      entry.cancelRetry = undefined;
    } catch (thrown) {
      // Report only the first of consecutive failures.
      if (entry.cancelRetry === undefined) this.#parts.onFault(entry.app, asAppError(thrown));
      entry.cancelRetry = this.#parts.clock.after(RETRY_MS, () => this.#invalidate(entry));
    }
  }

  #update(entry: AssignmentEntry): void {
    const { view, rules, ownRegion } = this.#parts;
    const { app, near } = entry;
    const { reading, seen } = this.#chooseReading(entry.readings);
    const { placement, isPending } = seen;
    if (isPending || seen === entry.seen) return;
    const hostNames = new Set<string>();
    const addressesOf = (name: string): readonly string[] => {
      hostNames.add(name);
      return this.#hosts.addressesOf(name, app);
    };
    const localities = localitiesOf(seen, { near, ownRegion, places: view.regions, rules, addressesOf }, reading);
    entry.hostNames = hostNames;
    if (this.#awaitsNames(entry) || localities === undefined) return;
    const bytes = encodeAssignment(app, entry.returns.named(localities, this.#parts.clock.now().wallMs));
    // Keep the old array if the contents are equal, because conversations detect changes by its identity.
    if (entry.bytes === undefined || Buffer.compare(bytes, entry.bytes) !== 0) entry.bytes = bytes;
    entry.isTrusted ||=
      entry.isWarm || (placement.complete && placement.regions.every(({ grade }) => grade === "live"));
    entry.seen = seen;
    for (const listener of entry.listeners) listener();
  }

  /**
   * Whether an update has to wait for new host names to resolve. Sending a list without their machines could move their
   * region's traffic elsewhere. An update never waits twice in a row.
   */
  #awaitsNames(entry: AssignmentEntry): boolean {
    if (entry.names === "awaited") return true;
    // `firstLookups` returns undefined if there is no lookup to wait for.
    const lookups = entry.names === "overdue" ? undefined : this.#hosts.firstLookups([...entry.hostNames]);
    entry.names = lookups === undefined ? "known" : "awaited";
    void lookups?.then(() => {
      entry.names = "overdue";
      this.#invalidate(entry);
    });
    return lookups !== undefined;
  }

  /** Asks for every host name in use, which makes `HostNames` resolve the expired ones again and report any changes. */
  #renewNames(): void {
    for (const { app, hostNames } of this.#entries.values())
      for (const name of hostNames) this.#hosts.addressesOf(name, app);
    this.#cancelLookups = this.#parts.clock.after(NAMES_KEEP_MS, () => this.#renewNames());
  }
}
