/**
 * Reads an app's state in this region (a `RegionPart`), for routers and for the worker's own lookups. The state has the
 * machine rows, the reasons to avoid some machines, and the age of the data. The second half of the class announces to
 * listeners when an app's state may have changed.
 */
import { appNameProblem, asAppError, type ChangedRow, type Now } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { SCHEMAS_TABLE_NAME } from "@patina/database";
import { truncateMachines, type EndpointRules, type MachineRow } from "@patina/endpoints";
import { everySeconds, type Stop } from "@patina/system";
import { type AppChangeKind, type AppReply, defaultViewConfig, type RegionPart } from "@patina/view";
import { MoveNoteDeadlines, movesOf } from "../moves/notes.ts";
import type { AppReader } from "./app-reader.ts";
import type { LateLeases } from "./late-leases.ts";
import type { MachineAvailability } from "./machine-availability.ts";
import { appsOn, workerColumns } from "./machines.ts";
import { RowCache } from "./row-cache.ts";
import { catchUpLagMs, LateWorkers } from "./staleness.ts";
import { WorkerAddresses } from "./worker-addresses.ts";
import type { WorkerLiveness } from "./worker-liveness.ts";

interface RegionAppStatesInputs {
  readonly daemon: Pick<Daemon, "freshness" | "replica" | "members" | "onEvent" | "database">;
  readonly appReader: Pick<AppReader, "app">;
  readonly availability: Pick<MachineAvailability, "reasonsToAvoid" | "onChanged">;
  readonly liveness?: Pick<WorkerLiveness, "doubtedHosts">;
  readonly lateLeases?: Pick<LateLeases, "corrected" | "onChanged">;
  /** The endpoint rules, which decide which machines are kept when a list has to be truncated. */
  readonly rules: EndpointRules;
  /** The gossip address that this agent advertises to its region. */
  readonly ownAddress?: string;
  /** The simulator's replacement for the system's clock. */
  readonly clock?: { readonly now: () => Now; readonly everySeconds: typeof everySeconds };
}

/** What listeners receive instead of an app's name when any app may have changed. */
const ALL_APPS = undefined;
/** The most apps that the finding `oversized-apps` lists by name. */
const NAMED_MAX = 5;
/** Oversized apps are rechecked only every 15 seconds, because reading them is slow. */
const RECHECK_EVERY_TICKS = 15;

export class RegionAppStates {
  readonly #inputs: RegionAppStatesInputs;
  readonly #listeners = new Set<(app: string | undefined, kind?: AppChangeKind) => void>();
  readonly #moveDeadlines = new MoveNoteDeadlines();
  readonly #rowCache: RowCache;
  readonly #lateWorkers: LateWorkers;
  readonly #workerAddresses: WorkerAddresses;
  readonly #oversized = new OversizedApps();
  /**
   * Whether changes other than writes are announced. The first read sets this, because until then no listener has a
   * state that could go out of date.
   */
  #isTracking = false;
  #couldReportEmpty = false;
  #stopTicking: Stop | undefined;

  constructor(inputs: RegionAppStatesInputs) {
    const { daemon } = inputs;
    this.#inputs = inputs;
    this.#rowCache = new RowCache(daemon.database);
    this.#lateWorkers = new LateWorkers(daemon, () => inputs.liveness?.doubtedHosts() ?? new Map<string, number>());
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
    const { name, generation } = database.cluster;
    this.#startTrackingOnce();
    // `#tick` announces the app when one of its move records gets too old.
    this.#moveDeadlines.recordNextDeadline(database, app);
    const placement = appNameProblem(app) === undefined ? appReader.app(app) : undefined;
    if (placement === undefined) {
      this.#oversized.forget(app);
      this.#rowCache.forget(app);
      if (!daemon.replica.may("report-empty"))
        return { app, failure: `this agent has not caught up with region ${name} yet` };
      return { app, part: { generation, class: null, machines: [] } };
    }

    return { app, part: { generation, class: placement.class, ...this.#readMachines(app) } };
  }

  /** Reads the machines and the details about them, and records for the finding whether they all fit. */
  #readMachines(app: string): Omit<RegionPart, "generation" | "class"> {
    const { daemon, availability, lateLeases, rules } = this.#inputs;
    const { database } = daemon;
    const cached = this.#rowCache.currentRows(app);
    const rows = lateLeases?.corrected(app, cached.machines) ?? cached.machines;
    const unavailable = availability.reasonsToAvoid(rows, workerColumns(database));
    // A reply has its own limit on the number of machines, which may omit further machines.
    const machines = truncateMachines({ instances: rows, ...unavailable }, defaultViewConfig.appMachinesMax, rules);
    const leftOut = cached.leftOut + rows.length - machines.length;
    const moves = movesOf(database, app);
    this.#oversized.record(app, leftOut, cached.isShortened);
    const hostAddresses = this.#workerAddresses.of(machines, unavailable.hosts, rules.addressColumn);

    return {
      machines,
      ...unavailable,
      ...(hostAddresses !== undefined && { nodes: hostAddresses }),
      ...(Object.keys(moves).length > 0 && { moves }),
      ...(leftOut > 0 && { left_out: leftOut }),
      ...(cached.isShortened && { shortened: true as const }),
      ...this.#ageFields(rows),
    };
  }

  /** Returns how far out of date these rows may be: 0 unless the agent lags behind its region or the rows' workers. */
  ageMsOf(machines: readonly MachineRow[]): number {
    return this.#ageFields(machines).age_ms ?? 0;
  }

  #ageFields(machines: readonly MachineRow[]): Pick<RegionPart, "age_ms" | "late_workers"> {
    const { daemon, clock } = this.#inputs;
    this.#startTrackingOnce();
    const behindMs = catchUpLagMs(daemon, clock?.now);
    const late = this.#lateWorkers.of(machines, workerColumns(daemon.database), clock?.now);
    // If the whole replica is behind, omit `late_workers`, which would say that only those workers' rows are outdated.
    if (behindMs > 0) return { age_ms: Math.max(behindMs, late.ageMs) };
    return late.ageMs > 0 ? { age_ms: late.ageMs, late_workers: late.workers } : {};
  }

  /** Like a read, this starts the tracking of changes, so that listeners learn when the replica catches up. */
  trackReplica(): Daemon["replica"] {
    this.#startTrackingOnce();
    return this.#inputs.daemon.replica;
  }

  /** The text of the finding `oversized-apps`, or undefined if all apps fit. */
  get oversizedAppsWarning(): string | undefined {
    return this.#oversized.findingText;
  }

  // The rest of the class detects changes, and announces them.

  /**
   * The listener is called with an app that may have changed, or with undefined for all. `kind` is `age` if the
   * machines are the same, and only the age of their data has changed.
   */
  onChanged(listener: (app: string | undefined, kind?: AppChangeKind) => void): void {
    this.#listeners.add(listener);
  }

  close(): void {
    this.#stopTicking?.();
  }

  #listenForChanges(): void {
    const { daemon, availability, lateLeases } = this.#inputs;
    lateLeases?.onChanged((app) => this.#notify(app));
    availability.onChanged((workers) => {
      if (!this.#isTracking) return;
      // A host that has become `doubted` is listed at once, so the age of its rows cannot wait for the next tick.
      this.#refreshLateWorkers();
      const affectsAllWorkers = workers === undefined;
      if (affectsAllWorkers) this.#notify(ALL_APPS);
      else this.#notifyAppsOn(workers);
    });
    daemon.onEvent((event) => {
      // Writes are announced even before the first read, because a router that switches to this agent asks which apps
      // have changed recently.
      if (event.kind === "changed") this.#announceWrittenRows(event.rows);
      if (this.#isTracking) this.#notifyIfSyncChanged();
    });
  }

  #startTrackingOnce(): void {
    if (this.#isTracking) return;
    this.#isTracking = true;
    this.#couldReportEmpty = this.#inputs.daemon.replica.may("report-empty");
    this.#lateWorkers.refresh(this.#inputs.clock?.now);
    this.#stopTicking = (this.#inputs.clock?.everySeconds ?? everySeconds)(1, () => this.#tick());
  }

  #announceWrittenRows(rows: readonly ChangedRow[]): void {
    const apps = new Set<string>();
    for (const row of rows) {
      for (const app of new Set([row.app, row.appBefore])) {
        if (app === undefined) continue;
        apps.add(app);
        this.#rowCache.markRowChanged(app, row);
      }
    }
    if (rows.some(({ table }) => table === SCHEMAS_TABLE_NAME)) {
      // A new schema can affect every app. `#tick` also polls the cache for schema changes, so clear the cache's flag
      // to avoid a second announcement.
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
    this.#refreshLateWorkers();
    if (this.#rowCache.takeSchemaChange()) this.#notify(ALL_APPS);
    for (const app of this.#moveDeadlines.takeDue()) this.#notify(app);
    for (const app of this.#rowCache.takeAppsToReread()) {
      this.#notify(app);
      this.#oversized.scheduleRecheck(app);
    }
    this.#oversized.tick((app) => this.replyOf(app));
  }

  #refreshLateWorkers(): void {
    const workersWithNewLag = this.#lateWorkers.refresh(this.#inputs.clock?.now);
    if (workersWithNewLag.length > 0) this.#notifyAppsOn(workersWithNewLag, "age");
  }

  /** Announces a change of all apps when the agent catches up with its region, or stops being caught up. */
  #notifyIfSyncChanged(): void {
    if (this.#couldReportEmpty === this.#inputs.daemon.replica.may("report-empty")) return;
    this.#couldReportEmpty = !this.#couldReportEmpty;
    this.#notify(ALL_APPS);
  }

  #notifyAppsOn(workers: readonly string[], kind?: AppChangeKind): void {
    for (const app of appsOn(this.#inputs.daemon.database, workers)) this.#notify(app, kind);
  }

  #notify(app: string | undefined, kind?: AppChangeKind): void {
    for (const listener of this.#listeners) listener(app, kind);
  }
}

/**
 * Remembers the apps that were too large to be read in full, for the finding `oversized-apps`. An app that may fit by
 * now is read again from time to time, so that the finding clears even if no client requests the app any more.
 */
class OversizedApps {
  /** For each oversized app, a description of what its responses omit. */
  readonly #omissions = new Map<string, string>();
  readonly #toRecheck = new Set<string>();
  #ticks = 0;

  record(app: string, leftOut: number, isShortened: boolean): void {
    if (leftOut > 0) this.#omissions.set(app, `${leftOut} machines are left out`);
    else if (isShortened) this.#omissions.set(app, "its rows lack their long values");
    else this.forget(app);
  }

  forget(app: string): void {
    this.#omissions.delete(app);
  }

  noteChanged(apps: Iterable<string>): void {
    if (this.#omissions.size === 0) return;
    for (const app of apps) if (this.#omissions.has(app)) this.scheduleRecheck(app);
  }

  scheduleRecheck(app: string): void {
    this.#toRecheck.add(app);
  }

  /** Call it every second. `readAgain` must report its outcome through `record` or `forget`. */
  tick(readAgain: (app: string) => void): void {
    this.#ticks++;
    if (this.#ticks % RECHECK_EVERY_TICKS !== 0) return;
    for (const app of this.#toRecheck) readAgain(app);
    this.#toRecheck.clear();
  }

  get findingText(): string | undefined {
    const named = [...this.#omissions].slice(0, NAMED_MAX).map(([app, omission]) => `${app} (${omission})`);
    if (named.length === 0) return undefined;
    const unnamedCount = this.#omissions.size - named.length;
    const more = unnamedCount > 0 ? ` and ${unnamedCount} more` : "";
    return `these apps are too large, so their answers are incomplete: ${named.join(", ")}${more}. Split them, or keep large values elsewhere`;
  }
}
