/** Follows the apps that clients subscribe to. Each update is encoded once for all clients of a region. */
import { AppError, asAppError, Shares } from "@patina/base";
import type { ConsulName, EndpointRules } from "@patina/endpoints";
import { type Cancel, type Clock, RestingApps, type Seen, type View } from "@patina/view";
import { HostNames } from "../host-names.js";
import type { ForOthers } from "../own-name.js";
import { localitiesOf, Returns } from "./localities.js";
import { encodeAssignment } from "./messages.js";
import { type Readings, readingsOf } from "./readings.js";

export const defaultAssignmentLimits = {
  /** Pairs of an app and a client's region. Further subscriptions are refused with `too-many`. */
  pairsMax: 50_000,
  /** So many more are only for callers with fewer than `reserveShare`. Nobody is displaced: its clients would keep old lists unawares. */
  reserve: 10_000,
  reserveShare: 1000,
};

/** The least time between two updates of one app, since a deploy changes it many times in a row. */
const GAP_MS = 20;
/** An app's turn ends after this time, though the lists for some regions still wait. */
const TURN_MS = 20;
/** A list that could not be made is tried again after this time. */
const RETRY_MS = 1000;
/** Host names are looked up again after this time. */
const NAMES_KEEP_MS = 5000;
/**
 * An agent that has just started may know only some regions. A client that has a list keeps it for so long, unless this agent's is
 * complete and current sooner.
 */
const WARMING_MS = 15_000;

export interface Subscription {
  /** Undefined while the client is to keep what it has. */
  readonly latest: (hasList: boolean) => Uint8Array | undefined;
  readonly end: () => void;
}

interface Followed {
  /** The name that clients ask for. */
  readonly app: string;
  /** The first one whose app exists counts, or else the last one. */
  readonly readings: Readings;
  readonly near: string | undefined;
  readonly listeners: Set<() => void>;
  readonly ends: Cancel[];
  readonly returns: Returns;
  /** The last known list, which outlasts the result `unknown`. */
  bytes: Uint8Array | undefined;
  /** The state that `bytes` were made of. The view keeps it while only other columns change. */
  seen: Seen | undefined;
  hostNames: ReadonlySet<string>;
  names: "known" | "awaited" | "overdue";
  /** `WARMING_MS` have passed. */
  isWarm: boolean;
  /** Its list may replace one that a client has. */
  isTrusted: boolean;
  /** Set while its last update has failed. */
  cancelRetry: Cancel | undefined;
}

export interface AssignmentParts {
  readonly view: View;
  readonly rules: EndpointRules;
  /** At a worker. */
  readonly ownRegion?: string | undefined;
  readonly clock: Clock;
  /** An app's list could not be made. Its clients keep what they have. */
  readonly onFault: (app: string, error: AppError) => void;
  readonly forOthers?: ForOthers | undefined;
  readonly limits?: typeof defaultAssignmentLimits;
}

export class Assignments {
  readonly #parts: AssignmentParts;
  readonly #followed = new Map<string, Followed>();
  readonly #shares = new Shares<Followed>();
  /** By app. */
  readonly #outdated = new Map<string, Set<Followed>>();
  readonly #changed: RestingApps;
  readonly #hosts: HostNames;
  #cancelLookups: Cancel | undefined;

  constructor(parts: AssignmentParts) {
    this.#parts = parts;
    this.#changed = new RestingApps(parts.clock, GAP_MS, (app) => this.#takeTurn(app));
    this.#hosts = new HostNames({
      keepMs: NAMES_KEEP_MS,
      forOthers: parts.forOthers,
      nowMs: () => parts.clock.monotonicMs(),
      onChanged: (name) => {
        for (const followed of this.#followed.values()) if (followed.hostNames.has(name)) this.#outdate(followed);
      },
    });
    this.#renewNames();
  }

  /** Calls the listener when `latest` may have changed. `share` names the caller. Throws `bad-request` and `too-many`. */
  subscribe(
    app: string,
    near: string | undefined,
    share: string,
    listener: () => void,
    readings: Readings = readingsOf(app),
  ): Subscription {
    const key = JSON.stringify([app, near, readings.map((it) => it.app)]);
    const followed = this.#followed.get(key) ?? this.#follow({ app, near, readings }, share);
    this.#followed.set(key, followed);
    followed.listeners.add(listener);
    this.#shares.hold(followed, share);
    return {
      latest: (hasList) => (hasList && !followed.isTrusted ? undefined : followed.bytes),
      end: () => {
        if (!followed.listeners.delete(listener)) return;
        this.#shares.release(followed, share);
        if (followed.listeners.size > 0) return;
        this.#followed.delete(key);
        this.#outdated.get(app)?.delete(followed);
        followed.cancelRetry?.();
        for (const end of followed.ends) end();
      },
    };
  }

  close(): void {
    this.#changed.clear();
    this.#cancelLookups?.();
    this.#hosts.close();
  }

  #follow(wanted: Pick<Followed, "app" | "near" | "readings">, share: string): Followed {
    const { clock, limits: { pairsMax, reserve, reserveShare } = defaultAssignmentLimits } = this.#parts;
    if (this.#followed.size >= pairsMax + (this.#shares.itemsOf(share).size < reserveShare ? reserve : 0)) {
      throw new AppError("too-many", `xDS clients follow ${this.#followed.size} apps here`, {
        hint: "The list comes when there is room. Or ask another agent.",
      });
    }
    const unwatch = this.#watch(wanted.readings, () => this.#lookAgain(followed));
    const cancel = clock.after(WARMING_MS, () => {
      followed.isWarm = true;
      this.#outdate(followed);
    });
    const state = { bytes: undefined, hostNames: new Set<string>(), isWarm: false, isTrusted: false };
    const followed: Followed = {
      ...wanted,
      listeners: new Set(),
      ends: [...unwatch, cancel],
      names: "known",
      seen: undefined,
      cancelRetry: undefined,
      returns: new Returns(),
      ...state,
    };
    this.#outdate(followed);
    return followed;
  }

  /** Watches all apps or none. Throws `bad-request` and `too-many`. */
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

  #read([reading, next, ...more]: Readings): { readonly reading: ConsulName; readonly seen: Seen } {
    const seen = this.#parts.view.peek(reading.app, "endpoints");
    const counts = next === undefined || seen.isPending || seen.placement.regions.length > 0;
    return counts ? { reading, seen } : this.#read([next, ...more]);
  }

  #outdate(followed: Followed): void {
    followed.seen = undefined;
    this.#lookAgain(followed);
  }

  #lookAgain(followed: Followed): void {
    const { app } = followed;
    this.#outdated.set(app, (this.#outdated.get(app) ?? new Set<Followed>()).add(followed));
    this.#changed.add(app);
  }

  #takeTurn(app: string): void {
    const { clock } = this.#parts;
    const [outdated = new Set<Followed>(), untilMs] = [this.#outdated.get(app), clock.monotonicMs() + TURN_MS];
    for (const followed of [...outdated]) {
      outdated.delete(followed);
      if (followed.listeners.size > 0) this.#tryUpdate(followed);
      if (clock.monotonicMs() >= untilMs) break;
    }
    if (outdated.size > 0) this.#changed.add(app);
    else this.#outdated.delete(app);
  }

  #tryUpdate(followed: Followed): void {
    followed.cancelRetry?.();
    try {
      this.#update(followed);
      followed.cancelRetry = undefined;
    } catch (thrown) {
      if (followed.cancelRetry === undefined) this.#parts.onFault(followed.app, asAppError(thrown));
      followed.cancelRetry = this.#parts.clock.after(RETRY_MS, () => this.#outdate(followed));
    }
  }

  #update(followed: Followed): void {
    const { view, rules, ownRegion } = this.#parts;
    const { app, near } = followed;
    const { reading, seen } = this.#read(followed.readings);
    const { placement, isPending } = seen;
    if (isPending || seen === followed.seen) return;
    const hostNames = new Set<string>();
    const addressesOf = (name: string): readonly string[] => {
      hostNames.add(name);
      return this.#hosts.addressesOf(name, app);
    };
    const localities = localitiesOf(seen, { near, ownRegion, places: view.regions, rules, addressesOf }, reading);
    followed.hostNames = hostNames;
    if (this.#awaitsNames(followed) || localities === undefined) return;
    const bytes = encodeAssignment(app, followed.returns.named(localities, this.#parts.clock.now().wallMs));
    if (followed.bytes === undefined || Buffer.compare(bytes, followed.bytes) !== 0) followed.bytes = bytes;
    followed.isTrusted ||=
      followed.isWarm || (placement.complete && placement.regions.every(({ grade }) => grade === "live"));
    followed.seen = seen;
    for (const listener of followed.listeners) listener();
  }

  /** A list without the machines of new names could move their region's traffic away. No update waits twice in a row. */
  #awaitsNames(followed: Followed): boolean {
    if (followed.names === "awaited") return true;
    const lookups = followed.names === "overdue" ? undefined : this.#hosts.firstLookups([...followed.hostNames]);
    followed.names = lookups === undefined ? "known" : "awaited";
    void lookups?.then(() => {
      followed.names = "overdue";
      this.#outdate(followed);
    });
    return lookups !== undefined;
  }

  #renewNames(): void {
    for (const { app, hostNames } of this.#followed.values())
      for (const name of hostNames) this.#hosts.addressesOf(name, app);
    this.#cancelLookups = this.#parts.clock.after(NAMES_KEEP_MS, () => this.#renewNames());
  }
}
