/** Defines the findings about workers: their drains, their names, and the rows that they leave behind. */
import { EVENTS_MAX, MEMBERS_TABLE_NAME, readEvents } from "@patina/database";
import { absenceOf, UNCONFIRMED_TEXTS, WHOLE_REGION } from "@patina/endpoints";
import { shellWord, whoText } from "@patina/health";
import type { HostAgent } from "../machines/host-agent.ts";
import type { MachineAvailability } from "../machines/machine-availability.ts";
import type { WorkerLiveness } from "../machines/worker-liveness.ts";
import { joinNames, NAMED_MAX } from "./finding-names.ts";
import type { LifeCycle } from "./life-cycle.ts";
import { type OwnName, RENAME, REPLACED } from "./own-name.ts";
import type { OwnRemovalHandler } from "./own-removal.ts";
import { workersHavingMachines } from "./worker-rows.ts";

/** Within this time, a host that drained itself for a shutdown should have stopped, or have rebooted and resumed. */
const SHUTDOWN_MS_MAX = 180_000;
/** The delay before `unconfirmed-worker` is reported. A returning worker normally catches up sooner. */
const UNCONFIRMED_AFTER_SECONDS = 3;
/**
 * How far before the drain to search for its event. The event is written just before the drain, so an older event
 * belongs to an earlier drain.
 */
const EVENT_BEFORE_MS = 60_000;
/**
 * How long the result of that search is cached. The event may arrive after the drain, or may already have been dropped
 * from the log.
 */
const SEARCH_EVERY_MS = 30_000;
/** An inherited drain is reported only after this time, so that a script which re-images the host can end it first. */
const INHERITED_MS_MAX = 3_600_000;
/**
 * The region evicts a dead member automatically after a day. An eviction sooner than this must have come from an
 * operator.
 */
const AUTO_EVICTION_MIN_MS = 23 * 3_600_000;
/** How long to cache which workers have machines. The query scans the whole table if the worker column has no index. */
const READ_EVERY_MS = 30_000;

export function watchWorkerFindings(
  daemon: HostAgent,
  workers: WorkerLiveness,
  availability: MachineAvailability,
  lifeCycle: LifeCycle,
): void {
  watchRemoved(daemon, workers, availability);
  watchRenamed(daemon, workers, availability);
  watchAbandonedRows(daemon, workers, availability, lifeCycle);
  watchHiddenMachines(daemon, workers, availability, lifeCycle);
  watchUnconfirmed(daemon, availability);
  watchUnfinishedShutdown(daemon);
  watchDrainFinding(daemon, availability, lifeCycle);
}

/** Warns if this worker is still running although it was removed, or replaced by another host. */
function watchRemoved(daemon: HostAgent, workers: WorkerLiveness, availability: MachineAvailability): void {
  const { worker } = daemon.database.owners.self;
  const resume = `patina workers resume ${shellWord(worker)}`;
  daemon.watchFinding("removed-worker", () => {
    if (workers.isReplaced) return `${REPLACED}. ${RENAME}`;
    const wasRemovedOnRequest = availability.requestedExclusionOf(worker) === "removed";
    return wasRemovedOnRequest
      ? `this worker was removed, so its machines get no traffic. Stop the host, or bring it back with \`${resume}\``
      : undefined;
  });
}

/** Warns if machines are still registered under one of this worker's former names. */
function watchRenamed(daemon: HostAgent, workers: WorkerLiveness, availability: MachineAvailability): void {
  const { database, nodeId } = daemon;
  const region = database.cluster.name;
  const withMachines = new WorkersWithMachines(daemon, availability);
  daemon.watchFinding("renamed-worker", () => {
    const formerNames = (): string[] =>
      database.workers.formerNames().flatMap(({ node, worker }) => (node === nodeId ? worker : []));
    // Keep the former names that are down. A former name that is up now belongs to another host.
    const [name] = withMachines.among(() => formerNames().filter((worker) => workers.down.has(worker)));
    return name === undefined
      ? undefined
      : `machines still have this worker's former name, and get no traffic. Register them again, then run \`patina workers remove ${shellWord(name)} --region ${region}\``;
  });
}

/** All agents that avoid a worker produce the same text, so `patina status` prints one line for all those agents. */
function watchUnconfirmed(daemon: HostAgent, availability: MachineAvailability): void {
  const withMachines = new WorkersWithMachines(daemon, availability);
  const text = (): string | undefined => {
    // Restored peers never catch up with this replica, and its lists are borrowed from them anyway.
    if (daemon.replica.is("left-behind")) return undefined;
    // A suspicion ends within seconds, either by itself or in a death, which has its own finding.
    const unconfirmed = [...availability.unconfirmed].filter(([, cause]) => cause !== "suspected");
    if (unconfirmed.length === 0) return undefined;
    const names = withMachines.among(() => unconfirmed.map(([worker]) => worker));
    const causes = unconfirmed.flatMap(([worker, cause]) =>
      names.includes(worker) ? `${worker} (${UNCONFIRMED_TEXTS[cause]})` : [],
    );
    return causes.length === 0
      ? undefined
      : `traffic avoids ${joinNames(causes.sort(), ", ")} wherever an app has enough other machines in this region`;
  };
  daemon.watchFinding("unconfirmed-worker", text, UNCONFIRMED_AFTER_SECONDS);
}

/** Warns if this worker drained itself for a shutdown, and is still drained minutes later. */
function watchUnfinishedShutdown(daemon: HostAgent): void {
  const { worker } = daemon.database.owners.self;
  const startedMs = daemon.now().wallMs;
  const resume = `patina workers resume ${shellWord(worker)}`;
  daemon.watchFinding("unfinished-shutdown", () => {
    const { shutdown } = daemon.database.orders.of(worker);
    if (shutdown === undefined) return undefined;
    // After a reboot, count from this agent's start, so that the host has time to resume.
    const sinceMs = Math.max(startedMs, shutdown.atMs);
    return daemon.now().wallMs - sinceMs < SHUTDOWN_MS_MAX
      ? undefined
      : `this worker drained itself for a shutdown, but is still running. End the drain with \`${resume}\``;
  });
}

/**
 * Warns while this worker or its region is drained. The text says who ordered the drain, when and why, because the
 * operator who finds a forgotten drain is often not the one who started it.
 */
function watchDrainFinding(daemon: HostAgent, availability: MachineAvailability, lifeCycle: LifeCycle): void {
  const { worker } = daemon.database.owners.self;
  const region = daemon.database.cluster.name;
  const describeWorkerDrain = drainDescriber(daemon, worker, worker);
  const describeRegionDrain = drainDescriber(daemon, WHOLE_REGION, `region ${region}`);
  daemon.watchFinding("drained", () => {
    const texts: string[] = [];
    if (availability.isRegionDrained && lifeCycle.isCoordinator)
      texts.push(
        `this region is drained${describeRegionDrain()}. To end the drain, run \`patina region resume --region ${region}\``,
      );
    if (availability.requestedExclusionOf(worker) === "drained")
      texts.push(
        `this worker is drained${describeWorkerDrain()}. To end the drain, run \`patina workers resume ${shellWord(worker)} --region ${region}\``,
      );
    return texts.length === 0 ? undefined : texts.join("; ");
  });
}

/**
 * Returns a function that describes who ordered the drain, when and why. The drain itself is stored under `worker`,
 * which may be `WHOLE_REGION`, and its event is logged under `subject`.
 */
function drainDescriber(daemon: HostAgent, worker: string, subject: string): () => string {
  const { database } = daemon;
  // `atMs` identifies the drain that the text describes, and `untilMs` is when the text expires.
  let cached: { readonly atMs: number; readonly text: string; readonly untilMs: number } | undefined;
  return () => {
    const atMs = database.orders.of(worker).drain?.atMs;
    const nowMs = daemon.now().monotonicMs;
    if (atMs === undefined) return "";
    if (cached?.atMs === atMs && nowMs < cached.untilMs) return cached.text;
    const filter = { sinceMs: atMs - EVENT_BEFORE_MS, action: "drain", limit: EVENTS_MAX };
    const event = readEvents((sql, params) => database.read(sql, params), filter).find((it) => it.subject === subject);
    const time = new Date(atMs).toISOString().replace(/\.\d+Z$/, "Z");
    const why = event?.reason === undefined ? "gave no reason" : `gave the reason ${JSON.stringify(event.reason)}`;
    const text =
      event === undefined
        ? `. The drain was ordered at ${time}`
        : `. The drain was ordered at ${time} by ${whoText(event.by, event.user)}, who ${why}`;
    cached = { atMs, text, untilMs: nowMs + SEARCH_EVERY_MS };
    return text;
  };
}

/**
 * Warns of what can go wrong when a host is replaced or returns. For example, a new host that is named `iad-2` may find
 * the old `iad-2` still running, or inherit its machine rows or its drain.
 */
export function watchOwnHostFindings(
  daemon: HostAgent,
  availability: MachineAvailability,
  ownName: OwnName,
  removalHandler: OwnRemovalHandler,
): void {
  const { worker } = daemon.database.owners.self;
  const name = shellWord(worker);
  daemon.watchFinding("duplicate-worker", () => {
    const { nameConflict, runningDuplicates } = ownName;
    // `removed-worker` already reports a host that has been replaced.
    if (nameConflict?.message === REPLACED) return undefined;
    // Of two hosts with one name, only the newer has a `nameConflict`. The older keeps the name, and reports the newer.
    if (nameConflict !== undefined) return `${nameConflict.message}. ${nameConflict.hint}`;
    return runningDuplicates.length === 0
      ? undefined
      : `node ${joinNames(runningDuplicates, " and ")} also runs with the name ${name}. Stop one host, or give its worker another name`;
  });
  daemon.watchFinding("waiting-machines", () => {
    // If the former host was removed automatically, its machines need no warning, because their rows will be deleted
    // automatically too.
    const ids = availability.formerHosts
      .leftBehindMachines(worker)
      .flatMap(({ id, isAutoRemoved }) => (isAutoRemoved ? [] : id));
    return ids.length === 0 || ownName.nameConflict !== undefined
      ? undefined
      : `machines of a former host with this worker's name get no traffic: ${joinNames(ids, ", ")}. If they run here, write them again, or run \`patina workers resume ${name} --adopt\`. Otherwise, delete them with \`patina workers remove ${name} --former\``;
  });
  daemon.watchFinding("inherited-drain", () => {
    const orders = daemon.database.orders.of(worker);
    const tenure = orders[`tenure/${daemon.nodeId}`];
    if (orders.drain === undefined || tenure === undefined) return undefined;
    const isInherited = orders.drain.atMs < tenure.atMs;
    return isInherited && daemon.now().wallMs - tenure.atMs > INHERITED_MS_MAX
      ? `the name ${name} was drained before this host got it, so its machines get no traffic. End the drain with \`patina workers resume ${name}\`, or drain the worker again to confirm it`
      : undefined;
  });
  daemon.watchFinding(
    "dropped-rows",
    () =>
      removalHandler.failure &&
      `the region has dropped rows of this worker in its absence, and they cannot be written again yet: ${removalHandler.failure}`,
  );
}

// The next two findings are about workers that are gone, but whose machines still have rows. Both can apply to the same
// worker. An eviction keeps the rows, an operator's removal deletes them, and an automatic removal deletes them later.

/** Asks for a clean-up of rows that will stay until an operator deletes them. */
function watchAbandonedRows(
  daemon: HostAgent,
  workers: WorkerLiveness,
  availability: MachineAvailability,
  lifeCycle: LifeCycle,
): void {
  const { database } = daemon;
  const region = database.cluster.name;
  const workersWithMachines = new WorkersWithMachines(daemon, availability);
  const needsOperator = (worker: string): boolean => {
    if (awaitsAutoDeletion(worker, daemon, workers, availability)) return false;
    // No deletion is pending, so any rows that an evicted or removed worker still has will stay.
    const whyNoTraffic = availability.exclusionOf(worker);
    return whyNoTraffic === "evicted" || whyNoTraffic === "removed";
  };
  daemon.watchFinding("abandoned-rows", () => {
    if (!lifeCycle.isCoordinator) return undefined;
    const names = workersWithMachines.among(() => [...workers.down.keys()].filter(needsOperator));
    return names.length === 0
      ? undefined
      : `workers that are gone still have rows, which get no traffic: ${joinNames(names, ", ")}. Preview their deletion with \`${removalPreviewCommand(names, region)}\``;
  });
}

/** Whether the region has removed the worker automatically, and is still going to delete its rows in a later step. */
function awaitsAutoDeletion(
  worker: string,
  { database }: HostAgent,
  workers: WorkerLiveness,
  availability: MachineAvailability,
): boolean {
  const { orders } = database;
  const isAutoRemovalOn = orders.of(WHOLE_REGION)["auto-remove"] !== undefined;
  if (!isAutoRemovalOn || !availability.isAutoRemoved(worker)) return false;
  const areRowsDeleted = (node: string): boolean => absenceOf(orders.of(worker), node)?.droppedIn !== undefined;
  return !workers.nodesOf(worker).every(areRowsDeleted);
}

/**
 * Warns of a possible outage: the worker vanished unplanned, so its machines may still be running. `patina status`
 * reports a dead worker only until the region evicts the worker, although the host may merely be behind a network
 * partition. This finding begins at the moment of the eviction, so that the problem stays visible.
 */
function watchHiddenMachines(
  daemon: HostAgent,
  workers: WorkerLiveness,
  availability: MachineAvailability,
  lifeCycle: LifeCycle,
): void {
  const { members } = daemon.database;
  const workersWithMachines = new WorkersWithMachines(daemon, availability);
  const hasVanished = (worker: string): boolean => {
    // A removed worker is meant to be gone, whether the removal was automatic or came from an operator.
    if (availability.exclusionOf(worker) === "removed") return false;
    const wasDrainedOrShutDown = availability.requestedExclusionOf(worker) !== undefined;
    if (wasDrainedOrShutDown) return false;
    // Every host with this name must have been evicted, and at least one eviction must have been automatic.
    const nodes = workers.nodesOf(worker);
    if (!nodes.every((node) => members.isNodeEvicted(node))) return false;
    return nodes.some((node) => (members.deadBeforeEvictionMs(node) ?? 0) > AUTO_EVICTION_MIN_MS);
  };
  daemon.watchFinding("hidden-machines", () => {
    if (!lifeCycle.isCoordinator) return undefined;
    const names = workersWithMachines.among(() => [...workers.down.keys()].filter(hasVanished));
    return names.length === 0
      ? undefined
      : `these workers have not answered for a day, and their machines get no traffic: ${joinNames(names, ", ")}. Check their network. If the hosts are permanently gone, preview their removal with \`${removalPreviewCommand(names, daemon.database.cluster.name)}\``;
  });
  daemon.onEvent((event) => {
    if (event.kind !== "changed" || !event.rows.some(({ table }) => table === MEMBERS_TABLE_NAME)) return;
    workersWithMachines.invalidate(); // The change may be an eviction, so discard the cached result.
    daemon.checkFindingNow("hidden-machines");
  });
}

function removalPreviewCommand(workers: readonly string[], region: string): string {
  return `patina workers remove ${workers.slice(0, NAMED_MAX).map(shellWord).join(" ")} --region ${region} --dry-run`;
}

/** Caches which workers still have machines, because findings are evaluated every second. */
class WorkersWithMachines {
  readonly #daemon: HostAgent;
  #last: { readonly atMs: number; readonly found: readonly string[] } | undefined;

  constructor(daemon: HostAgent, availability: MachineAvailability) {
    this.#daemon = daemon;
    availability.onChanged(() => this.invalidate());
  }

  invalidate(): void {
    this.#last = undefined;
  }

  /**
   * Returns those of `workers` that have machines. Until the cache expires, it returns the previous result without
   * calling `workers`, so an instance must always be asked the same question.
   */
  among(workers: () => readonly string[]): readonly string[] {
    const nowMs = this.#daemon.now().monotonicMs;
    if (this.#last === undefined || nowMs - this.#last.atMs >= READ_EVERY_MS)
      this.#last = { atMs: nowMs, found: workersHavingMachines(this.#daemon.database, workers()) };
    return this.#last.found;
  }
}
