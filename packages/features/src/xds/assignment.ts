/**
 * Builds one endpoint list (in xDS, an "assignment") for Envoy and gRPC clients, such as the list of `blog` for all
 * clients in fra. When the list may be outdated, this class calls `requestUpdate`. Its owner then calls `update`,
 * which:
 *
 * 1. Takes a snapshot of the app from the view, the agent's cache of subscribed apps.
 * 2. Groups the app's endpoints into xDS localities, and waits if new host names must be resolved to IP addresses.
 * 3. Encodes the list, and notifies the listeners.
 *
 * If the endpoints are unknown or the update fails, clients keep the previous list.
 */
import { AppError, asAppError } from "@patina/base";
import type { ConsulName, EndpointRules } from "@patina/endpoints";
import { regionsInScope } from "@patina/placement";
import type { AppSnapshot, Cancel, Clock, View } from "@patina/view";
import type { HostNames } from "../host-names.ts";
import { HostNameWait } from "./host-name-wait.ts";
import { localitiesOf } from "./localities.ts";
import { encodeAssignment } from "./messages.ts";
import type { NameInterpretations } from "./readings.ts";
import { ReturnedRegions } from "./returned-regions.ts";

/** A list that could not be built is retried after this time. */
const RETRY_MS = 1000;
/**
 * The longest warm-up. An agent that has just started may know only some regions, while a reconnecting client still has
 * a full list. The client keeps its list until this agent's list is complete and current, or the warm-up ends.
 */
const WARMING_MS = 15_000;

export interface AssignmentContext {
  readonly view: View;
  readonly rules: EndpointRules;
  /** The worker's region. Undefined on a router. */
  readonly ownRegion?: string | undefined;
  readonly clock: Clock;
  /** Reports that an app's list could not be built. Its clients keep their current lists. */
  readonly onFault: (app: string, error: AppError) => void;
}

interface RequestedList {
  readonly name: string;
  /**
   * Each "reading" is one app that the name may mean. For example, `db.service.consul` is either an app of that name,
   * or Consul's name for the app `db`.
   */
  readonly readings: NameInterpretations;
  readonly clientRegion: string | undefined;
}

export class Assignment {
  readonly requested: RequestedList;
  readonly listeners = new Set<() => void>();
  /** The host names among the machines' addresses. */
  hostNames: ReadonlySet<string> = new Set();
  /** Set while the clients get no list, because this app is local and their region is unknown. */
  declinedApp: string | undefined;
  readonly #context: AssignmentContext;
  readonly #resolver: HostNames;
  readonly #requestUpdate: () => void;
  readonly #cancelWatches: Cancel[];
  readonly #cancelWarmUp: Cancel;
  /** Remembers which regions were lost and came back, so that clients can be made to reconnect to them. */
  readonly #returnedRegions = new ReturnedRegions();
  #encoded: Uint8Array | undefined;
  /** The snapshot from which the list was built. The view returns the same object until relevant data changes. */
  #builtFrom: AppSnapshot | undefined;
  readonly #hostNameWait: HostNameWait;
  #isLocal = false;
  #hasWarmUpElapsed = false;
  /** Whether this list may replace the list that a client connected with (see `WARMING_MS`). It is never reset. */
  #mayReplaceEarlierList = false;
  /** Cancels the scheduled retry. It is defined only if the last update failed. */
  #cancelRetry: Cancel | undefined;

  /** Starts watching the name's apps. Throws `bad-request` and `too-many`. */
  constructor(requested: RequestedList, context: AssignmentContext, hosts: HostNames, requestUpdate: () => void) {
    this.requested = requested;
    this.#context = context;
    this.#resolver = hosts;
    this.#hostNameWait = new HostNameWait(hosts, () => this.invalidate());
    this.#requestUpdate = requestUpdate;
    this.#cancelWatches = watchApps(context.view, requested.readings, requestUpdate);
    this.#cancelWarmUp = context.clock.after(WARMING_MS, () => {
      this.#hasWarmUpElapsed = true;
      this.invalidate();
    });
  }

  /** Returns the encoded list. Undefined if no list exists yet, or if the client should keep its own list. */
  latest(clientHasList: boolean): Uint8Array | undefined {
    return clientHasList && !this.#mayReplaceEarlierList ? undefined : this.#encoded;
  }

  /** Schedules a rebuild even if the app's state has not changed. */
  invalidate(): void {
    this.#builtFrom = undefined;
    this.#requestUpdate();
  }

  update(): void {
    this.#cancelRetry?.();
    try {
      this.#rebuild();
      this.#cancelRetry = undefined;
    } catch (thrown) {
      const isFirstFailure = this.#cancelRetry === undefined;
      if (isFirstFailure) this.#context.onFault(this.requested.name, asAppError(thrown));
      this.#cancelRetry = this.#context.clock.after(RETRY_MS, () => this.invalidate());
    }
  }

  close(): void {
    this.#cancelRetry?.();
    for (const cancel of this.#cancelWatches) cancel();
    this.#cancelWarmUp();
  }

  #rebuild(): void {
    const { view, rules, ownRegion, clock } = this.#context;
    const { name, readings, clientRegion } = this.requested;
    const { reading, snapshot } = resolveName(view, readings);
    const { placement, isPending } = snapshot;
    if (isPending || snapshot === this.#builtFrom) return;
    // A list from before the app became local must not reach new clients, even if no other list can be built.
    if (placement.local === true && !this.#isLocal) this.#encoded = undefined;
    this.#isLocal = placement.local === true;
    const viewpoint = { rules, ownRegion, places: view.regions };
    // The protocol cannot tell a client why it gets no list, so the agent logs the reason.
    const lacksRegion = regionsInScope(snapshot, { near: clientRegion }, viewpoint)?.length === 0;
    const isDeclined = lacksRegion && typeof reading.scope === "string" && placement.result !== "absent";
    if (isDeclined && this.declinedApp === undefined) this.#context.onFault(name, callerUnknownError(placement.app));
    this.declinedApp = isDeclined ? placement.app : undefined;

    const hostNames = new Set<string>();
    const addressesOf = (host: string): readonly string[] => {
      hostNames.add(host);
      return this.#resolver.addressesOf(host, name);
    };
    const client = { ...viewpoint, near: clientRegion, addressesOf };
    const localities = localitiesOf(snapshot, client, reading);
    this.hostNames = hostNames;
    // Wait for new host names, because a list without their machines could move a region's traffic elsewhere.
    const isWaiting = this.#hostNameWait.postponesUpdate(hostNames);
    if (isWaiting || localities === undefined) return;

    // A region that has come back gets a new locality name, which makes clients reconnect to it.
    const renamedLocalities = this.#returnedRegions.trackAndRename(localities, clock.now().wallMs);
    const encoded = encodeAssignment(name, renamedLocalities);
    // Keep the old array if the contents are equal. Each client's stream treats a different array object as a change.
    if (this.#encoded === undefined || Buffer.compare(encoded, this.#encoded) !== 0) this.#encoded = encoded;
    this.#mayReplaceEarlierList ||= this.#hasWarmUpElapsed || isCompleteAndCurrent(placement);
    this.#builtFrom = snapshot;
    for (const listener of this.listeners) listener();
  }
}

function callerUnknownError(app: string): AppError {
  return new AppError("bad-request", `${app} is local, and the client's locality names no region of this fleet`, {
    hint: "Set the client's node.locality.region, or connect it to a worker.",
  });
}

/** Watches every app that a name may mean. If one watch throws, the other watches are cancelled. */
function watchApps(view: View, readings: NameInterpretations, listener: () => void): Cancel[] {
  const cancels: Cancel[] = [];
  try {
    for (const { app } of readings) cancels.push(view.watch(app, listener, "endpoints"));
    return cancels;
  } catch (thrown) {
    for (const cancel of cancels) cancel();
    throw thrown;
  }
}

/** Returns the first reading whose app exists or is still loading, or else the last reading, with its snapshot. */
function resolveName(
  view: View,
  [reading, next, ...more]: NameInterpretations,
): { reading: ConsulName; snapshot: AppSnapshot } {
  const snapshot = view.subscribeAndRead(reading.app, "endpoints");
  if (next === undefined) return { reading, snapshot };
  const mayExist = snapshot.isPending || snapshot.placement.regions.length > 0;
  return mayExist ? { reading, snapshot } : resolveName(view, [next, ...more]);
}

/** Whether every region that may run the app has sent its machines (`complete`), and is still responding (`live`). */
function isCompleteAndCurrent({ complete, regions }: AppSnapshot["placement"]): boolean {
  return complete && regions.every(({ grade }) => grade === "live");
}
