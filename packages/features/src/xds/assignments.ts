/** Follows the apps that clients subscribe to. Each update is encoded once for all clients of a region. */
import { AppError } from "@patina/base";
import type { EndpointRules } from "@patina/endpoints";
import type { Cancel, Clock, View } from "@patina/view";
import { HostNames } from "../host-names.js";
import { localitiesOf, Returns } from "./localities.js";
import { encodeAssignment } from "./messages.js";

/** Pairs of an app and a client's region. Further subscriptions are refused with `too-many`. */
const ASSIGNMENTS_MAX = 50_000;
/** A deploy changes an app many times in a row. */
const GATHER_MS = 20;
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
  readonly app: string;
  readonly near: string | undefined;
  readonly listeners: Set<() => void>;
  readonly ends: Cancel[];
  readonly returns: Returns;
  /** The last known list, which outlasts the result `unknown`. */
  bytes: Uint8Array | undefined;
  hostNames: ReadonlySet<string>;
  names: "known" | "awaited" | "overdue";
  /** `WARMING_MS` have passed. */
  isWarm: boolean;
  /** Its list may replace one that a client has. */
  isTrusted: boolean;
}

export interface AssignmentParts {
  readonly view: View;
  readonly rules: EndpointRules;
  readonly clock: Clock;
}

export class Assignments {
  readonly #parts: AssignmentParts;
  readonly #followed = new Map<string, Followed>();
  readonly #outdated = new Set<Followed>();
  readonly #hosts: HostNames;
  #cancelUpdate: Cancel | undefined;
  #cancelLookups: Cancel | undefined;

  constructor(parts: AssignmentParts) {
    this.#parts = parts;
    this.#hosts = new HostNames({
      keepMs: NAMES_KEEP_MS,
      nowMs: () => parts.clock.monotonicMs(),
      onChanged: (name) => {
        for (const followed of this.#followed.values()) if (followed.hostNames.has(name)) this.#outdate(followed);
      },
    });
    this.#renewNames();
  }

  /** Calls the listener when `latest` may have changed. Throws `bad-request` and `too-many`. */
  subscribe(app: string, near: string | undefined, listener: () => void): Subscription {
    const key = JSON.stringify([app, near]);
    const followed = this.#followed.get(key) ?? this.#follow(app, near);
    this.#followed.set(key, followed);
    followed.listeners.add(listener);
    return {
      latest: (hasList) => (hasList && !followed.isTrusted ? undefined : followed.bytes),
      end: () => {
        if (!followed.listeners.delete(listener) || followed.listeners.size > 0) return;
        this.#followed.delete(key);
        this.#outdated.delete(followed);
        for (const end of followed.ends) end();
      },
    };
  }

  close(): void {
    this.#cancelUpdate?.();
    this.#cancelLookups?.();
    this.#hosts.close();
  }

  #follow(app: string, near: string | undefined): Followed {
    const { view, clock } = this.#parts;
    if (this.#followed.size >= ASSIGNMENTS_MAX)
      throw new AppError("too-many", `xDS clients follow ${ASSIGNMENTS_MAX} apps here`, { hint: "Ask another agent." });
    const unwatch = view.watch(app, () => this.#outdate(followed));
    const cancel = clock.after(WARMING_MS, () => {
      followed.isWarm = true;
      this.#outdate(followed);
    });
    const state = { bytes: undefined, hostNames: new Set<string>(), isWarm: false, isTrusted: false };
    const followed: Followed = {
      app,
      near,
      listeners: new Set(),
      ends: [unwatch, cancel],
      names: "known",
      returns: new Returns(),
      ...state,
    };
    this.#outdate(followed);
    return followed;
  }

  #outdate(followed: Followed): void {
    this.#outdated.add(followed);
    this.#cancelUpdate ??= this.#parts.clock.after(GATHER_MS, () => {
      this.#cancelUpdate = undefined;
      const all = [...this.#outdated];
      this.#outdated.clear();
      for (const each of all) if (each.listeners.size > 0) this.#update(each);
    });
  }

  #update(followed: Followed): void {
    const { view, rules } = this.#parts;
    const { app, near } = followed;
    const { placement, isPending } = view.peek(app);
    if (isPending) return;
    const hostNames = new Set<string>();
    const addressesOf = (name: string): readonly string[] => {
      hostNames.add(name);
      return this.#hosts.addressesOf(name);
    };
    const localities = localitiesOf(placement, { near, places: view.regions, rules, addressesOf });
    followed.hostNames = hostNames;
    if (this.#awaitsNames(followed) || localities === undefined) return;
    const bytes = encodeAssignment(app, followed.returns.named(localities, this.#parts.clock.now().wallMs));
    if (followed.bytes === undefined || Buffer.compare(bytes, followed.bytes) !== 0) followed.bytes = bytes;
    followed.isTrusted ||=
      followed.isWarm || (placement.complete && placement.regions.every(({ grade }) => grade === "live"));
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
    for (const { hostNames } of this.#followed.values()) for (const name of hostNames) this.#hosts.addressesOf(name);
    this.#cancelLookups = this.#parts.clock.after(NAMES_KEEP_MS, () => this.#renewNames());
  }
}
