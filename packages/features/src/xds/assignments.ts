/**
 * Shares endpoint lists between xDS clients (Envoy and gRPC); xDS calls such a list an assignment. A list depends on
 * the requested name and on the client's region. All clients in `iad` that ask for `web` therefore share one
 * `Assignment`, and each update is encoded only once. The first subscriber creates it, and the last to leave closes it.
 *
 * Lists may contain only IP addresses, so this class also keeps resolving the host names that the lists' machines use.
 */
import { AppError, FairShares } from "@patina/base";
import type { Cancel } from "@patina/view";
import type { RegionalContext } from "../context.ts";
import { HostNames } from "../host-names.ts";
import type { AddressRewriter } from "../own-name.ts";
import { Assignment, type AssignmentContext } from "./assignment.ts";
import { type NameInterpretations, interpretationsOf } from "./readings.ts";
import { UpdateQueue } from "./update-queue.ts";

export const defaultAssignmentLimits = {
  /** The usual limit on lists, each for a pair of a name and a client region. Beyond it, only the reserve is left. */
  pairsMax: 50_000,
  /**
   * Extra pairs that only callers with fewer than `reserveShare` pairs may use, so that one caller cannot lock out the
   * rest. Existing pairs are never evicted, because their clients would keep outdated lists without knowing.
   */
  reserve: 10_000,
  reserveShare: 1000,
};

/** Host names are looked up again after this time. */
const NAMES_KEEP_MS = 5000;

export interface Subscription {
  /**
   * Returns the encoded list, or undefined if the client should keep its own. `hasList` says whether the client
   * already had a list when it connected.
   */
  readonly latest: (hasList: boolean) => Uint8Array | undefined;
  readonly end: () => void;
}

export interface AssignmentParts extends AssignmentContext {
  /** Adjusts resolved addresses so that other hosts can use them. */
  readonly forOthers?: AddressRewriter | undefined;
  readonly onCallerUnknown?: RegionalContext["onCallerUnknown"];
  readonly limits?: typeof defaultAssignmentLimits;
}

export class Assignments {
  readonly #context: AssignmentParts;
  readonly #assignments = new Map<string, Assignment>();
  readonly #byCaller = new FairShares<Assignment>();
  readonly #updates: UpdateQueue;
  readonly #hosts: HostNames;
  #cancelLookups: Cancel | undefined;

  constructor(context: AssignmentParts) {
    this.#context = context;
    this.#updates = new UpdateQueue(context.clock);
    this.#hosts = new HostNames({
      keepMs: NAMES_KEEP_MS,
      forOthers: context.forOthers,
      nowMs: () => context.clock.monotonicMs(),
      onChanged: (host) => {
        for (const assignment of this.#assignments.values())
          if (assignment.hostNames.has(host)) assignment.invalidate();
      },
    });
    this.#revisitAll();
  }

  /**
   * Calls `listener` whenever `latest` may have changed. `readings` are the apps that the name may mean, such as `db`
   * for `db.service.consul`. Throws `bad-request` and `too-many`.
   */
  subscribe(
    name: string,
    clientRegion: string | undefined,
    callerId: string,
    listener: () => void,
    readings: NameInterpretations = interpretationsOf(name),
  ): Subscription {
    const key = JSON.stringify([name, clientRegion, readings.map((it) => it.app)]);
    const assignment = this.#assignments.get(key) ?? this.#create({ name, clientRegion, readings }, callerId);
    this.#assignments.set(key, assignment);
    assignment.listeners.add(listener);
    this.#byCaller.hold(assignment, callerId);
    return {
      latest: (hasList) => assignment.latest(hasList),
      end: () => {
        if (!assignment.listeners.delete(listener)) return;
        this.#byCaller.release(assignment, callerId);
        if (assignment.listeners.size > 0) return;
        this.#assignments.delete(key);
        this.#updates.delete(assignment);
        assignment.close();
      },
    };
  }

  close(): void {
    this.#updates.close();
    this.#cancelLookups?.();
    this.#hosts.close();
  }

  #create(requested: Assignment["requested"], callerId: string): Assignment {
    const { pairsMax, reserve, reserveShare } = this.#context.limits ?? defaultAssignmentLimits;
    const mayUseReserve = this.#byCaller.itemsOf(callerId).size < reserveShare;
    const limit = mayUseReserve ? pairsMax + reserve : pairsMax;
    if (this.#assignments.size >= limit) {
      throw new AppError("too-many", `xDS clients already subscribe to ${this.#assignments.size} apps at this agent`, {
        hint: "The endpoint list will be sent when there is room. You can also use another agent.",
      });
    }
    const requestUpdate = (): void => this.#updates.add(assignment);
    const assignment = new Assignment(requested, this.#context, this.#hosts, requestUpdate);
    requestUpdate();
    return assignment;
  }

  /**
   * Asks for every host name in use, which makes `HostNames` resolve the expired ones again and report any changes. It
   * also keeps reporting the clients that get no list.
   */
  #revisitAll(): void {
    for (const { requested, hostNames, declinedApp } of this.#assignments.values()) {
      for (const host of hostNames) this.#hosts.addressesOf(host, requested.name);
      if (declinedApp !== undefined) this.#context.onCallerUnknown?.(declinedApp, "xDS");
    }
    this.#cancelLookups = this.#context.clock.after(NAMES_KEEP_MS, () => this.#revisitAll());
  }
}
