/**
 * Reads an app's state in this region (a `RegionPart`) for routers and for the worker's own lookups: its machine rows,
 * the reasons not to use some of them, and the age of the data. Listeners are told when they should read it again.
 */
import { appNameProblem, asAppError, type ChangedRow } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { truncateMachines, type EndpointRules, type MachineRow } from "@patina/endpoints";
import { SCHEMAS_TABLE_NAME } from "@patina/database";
import { everySeconds, type Stop } from "@patina/system";
import { type AppChangeKind, type AppReply, defaultViewConfig, type RegionPart } from "@patina/view";
import { AgingNotes, movesOf } from "../moves/notes.js";
import type { AppReader } from "./app-reader.js";
import { LateWorkers } from "./late-workers.js";
import { appsOn, workerColumns } from "./machines.js";
import { OversizedApps } from "./oversized-apps.js";
import { WorkerAddresses } from "./worker-addresses.js";
import { RowCache } from "./row-cache.js";
import { ageMsOf as replicaLagMs } from "./staleness.js";
import type { MachineAvailability } from "./machine-availability.js";

export interface RegionPartsInputs {
  readonly daemon: Pick<Daemon, "freshness" | "hasSynced" | "members" | "onEvent" | "database">;
  readonly appReader: Pick<AppReader, "app">;
  readonly availability: Pick<MachineAvailability, "about" | "onChanged">;
  /** The endpoint rules, which decide which machines are kept when a list has to be truncated. */
  readonly rules: EndpointRules;
  /** The gossip address that this agent advertises to its region. */
  readonly ownAddress?: string;
}

/** What listeners receive instead of an app's name when any app may have changed. */
const ALL_APPS = undefined;

export class RegionParts {
  readonly #inputs: RegionPartsInputs;
  readonly #listeners = new Set<(app: string | undefined, kind?: AppChangeKind) => void>();
  /** When each app will change without a write, because a record of a machine's move between regions gets too old. */
  readonly #moveDeadlines = new AgingNotes();
  /** The rows of the apps that have been read, within a memory budget. */
  readonly #rowCache: RowCache;
  /** The running workers whose latest writes have not reached this agent. */
  readonly #lateWorkers: LateWorkers;
  readonly #workerAddresses: WorkerAddresses;
  /** The apps that were too large to be read in full. They are recorded only for a health warning. */
  readonly #oversized = new OversizedApps();
  /** Set by the first read. Until then, nobody has a state that could go out of date, so only writes are announced. */
  #isTracking = false;
  #hadSynced = false;
  #stopTicking: Stop | undefined;

  constructor(inputs: RegionPartsInputs) {
    const { daemon } = inputs;
    this.#inputs = inputs;
    this.#rowCache = new RowCache(daemon.database);
    this.#lateWorkers = new LateWorkers(daemon);
    this.#workerAddresses = new WorkerAddresses(daemon, inputs.ownAddress ?? "", (worker) =>
      this.#notifyAppsOn([worker]),
    );
    this.#listenForChanges();
  }

  /** Reads the app's current state. An error is returned as `failure` rather than thrown. */
  replyOf(app: string): AppReply<RegionPart> {
    try {
      return this.#read(app);
    } catch (thrown) {
      return { app, failure: asAppError(thrown).message };
    }
  }

  #read(app: string): AppReply<RegionPart> {
    const { daemon, appReader } = this.#inputs;
    const { database } = daemon;
    const { name, generation } = database.cluster; // The generation rises with each restore of the region.
    this.#startTrackingOnce();
    const { hasSynced } = daemon;
    this.#moveDeadlines.watch(database, app); // `#tick` announces the app again when such a deadline passes.
    // The placement's `class` says whether the app is serving or on standby here. An unknown app has no placement.
    const placement = appNameProblem(app) === undefined ? appReader.app(app) : undefined;
    if (placement === undefined) {
      this.#oversized.forget(app);
      this.#rowCache.forget(app);
      // `class: null` states that the app is absent, which only an agent that has caught up can know.
      if (!hasSynced) return { app, failure: `this agent has not caught up with region ${name} yet` };
      return { app, part: { generation, class: null, machines: [] } };
    }

    return { app, part: { generation, class: placement.class, ...this.#readMachines(app) } };
  }

  /** Reads the machines and the details about them, and records for the health warning whether they all fit. */
  #readMachines(app: string): Omit<RegionPart, "generation" | "class"> {
    const { daemon, availability, rules } = this.#inputs;
    const { database } = daemon;
    // To fit a large app into memory, the cache may drop long values from its rows (`isShortened`), or omit machines.
    const { machines: cachedMachines, leftOut: uncachedCount, isShortened } = this.#rowCache.listed(app);
    // The reasons not to use some of the machines, such as a worker that is down or drained.
    const unavailable = availability.about(cachedMachines, workerColumns(database));
    // A reply has its own limit on the number of machines, so more of them may be omitted here.
    const machines = truncateMachines(
      { instances: cachedMachines, ...unavailable },
      defaultViewConfig.appMachinesMax,
      rules,
    );
    const leftOut = uncachedCount + cachedMachines.length - machines.length;
    const moves = movesOf(database, app);
    this.#oversized.record(app, leftOut, isShortened);
    const hostAddresses = this.#workerAddresses.of(machines, unavailable.hosts, rules.addressColumn);

    return {
      machines,
      ...unavailable,
      ...(hostAddresses !== undefined && { nodes: hostAddresses }),
      ...(Object.keys(moves).length > 0 && { moves }),
      ...(leftOut > 0 && { left_out: leftOut }),
      ...(isShortened && { shortened: true as const }),
      ...this.#ageFields(cachedMachines),
    };
  }

  /**
   * How far out of date these rows may be. It is 0 unless the agent is behind its region, or behind a worker of these
   * machines.
   */
  ageMsOf(machines: readonly MachineRow[]): number {
    return this.#ageFields(machines).age_ms ?? 0;
  }

  #ageFields(machines: readonly MachineRow[]): Pick<RegionPart, "age_ms" | "late_workers"> {
    const { daemon } = this.#inputs;
    this.#startTrackingOnce();
    const behindMs = replicaLagMs(daemon);
    const late = this.#lateWorkers.of(machines, workerColumns(daemon.database));
    // `late_workers` says that only those workers' rows are out of date. That is untrue if the whole replica is behind.
    if (behindMs > 0) return { age_ms: Math.max(behindMs, late.ageMs) };
    return late.ageMs > 0 ? { age_ms: late.ageMs, late_workers: late.workers } : {};
  }

  /** False while this agent may lack apps that its peers have. Like a read, it starts the tracking of changes. */
  hasSynced(): boolean {
    this.#startTrackingOnce();
    return this.#inputs.daemon.hasSynced;
  }

  /** The text of the finding `oversized-apps`, or undefined if all apps fit. */
  get fault(): string | undefined {
    return this.#oversized.findingText;
  }

  // The rest of the class detects changes, and announces them.

  /** The listener is called with an app that may have changed, or with undefined for all. */
  onChanged(listener: (app: string | undefined, kind?: AppChangeKind) => void): void {
    this.#listeners.add(listener);
  }

  close(): void {
    this.#stopTicking?.();
  }

  #listenForChanges(): void {
    const { daemon, availability } = this.#inputs;
    availability.onChanged((workers) => {
      if (!this.#isTracking) return;
      const affectsAllWorkers = workers === undefined;
      if (affectsAllWorkers) this.#notify(ALL_APPS);
      else this.#notifyAppsOn(workers);
    });
    daemon.onEvent((event) => {
      // Writes are always announced, because a router that switches to this agent asks which apps changed recently.
      if (event.kind === "changed") this.#announceWrittenRows(event.rows);
      if (this.#isTracking) this.#notifyIfSyncChanged();
    });
  }

  #startTrackingOnce(): void {
    if (this.#isTracking) return;
    this.#isTracking = true;
    this.#hadSynced = this.#inputs.daemon.hasSynced;
    this.#lateWorkers.refresh();
    this.#stopTicking = everySeconds(1, () => this.#tick());
  }

  #announceWrittenRows(rows: readonly ChangedRow[]): void {
    const apps = new Set<string>();
    for (const row of rows) {
      for (const app of new Set([row.app, row.appBefore])) {
        if (app === undefined) continue;
        apps.add(app);
        this.#rowCache.note(app, row);
      }
    }
    if (rows.some(({ table }) => table === SCHEMAS_TABLE_NAME)) {
      // A new schema can affect every app. Clear the cache's flag for it, or the next tick would announce it again.
      this.#rowCache.takeSchemaChange();
      this.#notify(ALL_APPS);
    } else {
      for (const app of apps) this.#notify(app);
    }
    this.#oversized.noteChanged(apps);
  }

  /** Runs every second, and announces the changes that no event signals. */
  #tick(): void {
    this.#notifyIfSyncChanged();
    const workersWithNewLag = this.#lateWorkers.refresh();
    if (workersWithNewLag.length > 0) this.#notifyAppsOn(workersWithNewLag, "age");
    if (this.#rowCache.takeSchemaChange()) this.#notify(ALL_APPS);
    for (const app of this.#moveDeadlines.takeDue()) this.#notify(app);
    // These apps may fit into the cache's memory budget by now, or no longer fit.
    for (const app of this.#rowCache.takeDue()) {
      this.#notify(app);
      this.#oversized.scheduleRecheck(app);
    }
    // Now and then, oversized apps that may have changed are read again, only to keep the health warning current.
    this.#oversized.tick((app) => this.replyOf(app));
  }

  /** Announces a change of all apps when the agent catches up with its region, or stops being caught up. */
  #notifyIfSyncChanged(): void {
    if (this.#hadSynced === this.#inputs.daemon.hasSynced) return;
    this.#hadSynced = !this.#hadSynced;
    this.#notify(ALL_APPS);
  }

  #notifyAppsOn(workers: readonly string[], kind?: AppChangeKind): void {
    for (const app of appsOn(this.#inputs.daemon.database, workers)) this.#notify(app, kind);
  }

  #notify(app: string | undefined, kind?: AppChangeKind): void {
    for (const listener of this.#listeners) listener(app, kind);
  }
}
