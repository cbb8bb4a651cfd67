/**
 * Builds an app's state in this region (a `RegionPart`): its machine rows, the reasons not to use some of them, and the
 * age of the data. Routers receive this state when they subscribe to the app, and the worker uses it for its own
 * lookups. The class also notifies its listeners whenever an app's state may have changed, for example after a write or
 * when a worker goes down.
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
import { WorkerAddresses } from "./worker-addresses.js";
import { RowCache } from "./row-cache.js";
import { ageMsOf } from "./staleness.js";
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

/** The most apps that the finding `oversized-apps` lists by name. */
const NAMED_MAX = 5;
/** Oversized apps are rechecked only every 15 seconds, because reading them is slow. */
const RECHECK_EVERY_TICKS = 15;

export class RegionParts {
  readonly #inputs: RegionPartsInputs;
  readonly #listeners = new Set<(app: string | undefined, kind?: AppChangeKind) => void>();
  /** Tracks the apps whose move notes will change with time alone. */
  readonly #aging = new AgingNotes();
  readonly #rows: RowCache;
  readonly #late: LateWorkers;
  readonly #workerAddresses: WorkerAddresses;
  /** The apps that exceeded the size limits when they were last read, each with a description of what was omitted. */
  readonly #oversized = new Map<string, string>();
  /** The oversized apps that may fit by now, and are due for a recheck. */
  readonly #unchecked = new Set<string>();
  /**
   * True until the first app is read. Changed rows are announced even before that, for a router that switches to this
   * agent later.
   */
  #isUnread = true;
  #hadSynced = false;
  #ticks = 0;
  #stopTicking: Stop | undefined;

  constructor(inputs: RegionPartsInputs) {
    const { daemon, availability } = inputs;
    this.#inputs = inputs;
    this.#rows = new RowCache(daemon.database);
    this.#late = new LateWorkers(daemon);
    this.#workerAddresses = new WorkerAddresses(daemon, inputs.ownAddress ?? "", (worker) =>
      appsOn(daemon.database, [worker]).forEach((app) => this.#notify(app)),
    );
    availability.onChanged((changed) => {
      if (this.#isUnread) return;
      if (changed === undefined) this.#notify(undefined);
      else for (const app of appsOn(daemon.database, changed)) this.#notify(app);
    });
    daemon.onEvent((event) => {
      if (event.kind === "changed") this.#onRows(event.rows);
      if (!this.#isUnread) this.#noteSynced();
    });
  }

  /** The text of the finding `oversized-apps`, or undefined if all apps fit. */
  get fault(): string | undefined {
    const named = [...this.#oversized].slice(0, NAMED_MAX).map(([app, lack]) => `${app} (${lack})`);
    if (named.length === 0) return undefined;
    const optionalFields =
      this.#oversized.size > named.length ? ` and ${this.#oversized.size - named.length} more` : "";
    return `these apps are too large, so their answers are incomplete: ${named.join(", ")}${optionalFields}. Split them, or keep large values elsewhere`;
  }

  /** The listener is called with an app that may have changed, or with undefined for all. */
  onChanged(listener: (app: string | undefined, kind?: AppChangeKind) => void): void {
    this.#listeners.add(listener);
  }

  /**
   * False while this agent may lack apps that its peers have. The first call also starts the timer, and the
   * notifications about changes other than writes.
   */
  hasSynced(): boolean {
    if (this.#isUnread) {
      this.#isUnread = false;
      this.#hadSynced = this.#inputs.daemon.hasSynced;
      this.#late.refresh();
      this.#stopTicking = everySeconds(1, () => this.#tick());
    }
    return this.#inputs.daemon.hasSynced;
  }

  /** Reads the app's current state. An error is returned as `failure` rather than thrown. */
  replyOf(app: string): AppReply<RegionPart> {
    try {
      return this.#read(app);
    } catch (thrown) {
      return { app, failure: asAppError(thrown).message };
    }
  }

  /**
   * How far out of date these rows may be. It is 0 unless the agent is behind its region, or behind a worker of these
   * machines.
   */
  ageMsOf(machines: readonly MachineRow[]): number {
    return this.#ageOf(machines).age_ms ?? 0;
  }

  close(): void {
    this.#stopTicking?.();
  }

  #ageOf(machines: readonly MachineRow[]): Pick<RegionPart, "age_ms" | "late_workers"> {
    const { daemon } = this.#inputs;
    this.hasSynced(); // The first call starts the timer, which finds the late workers.
    const behindMs = ageMsOf(daemon);
    const late = this.#late.of(machines, workerColumns(daemon.database));
    // `late_workers` limits the age to those workers' machines, so it is omitted if the whole replica is behind.
    if (behindMs > 0) return { age_ms: Math.max(behindMs, late.ageMs) };
    return late.ageMs > 0 ? { age_ms: late.ageMs, late_workers: late.workers } : {};
  }

  #onRows(rows: readonly ChangedRow[]): void {
    const apps = new Set<string>();
    for (const row of rows) {
      for (const app of new Set([row.app, row.appBefore])) {
        if (app === undefined) continue;
        apps.add(app);
        this.#rows.note(app, row);
      }
    }
    if (rows.some(({ table }) => table === SCHEMAS_TABLE_NAME)) {
      // Clear the cache's flag, so that the next tick does not announce the same change again.
      this.#rows.takeSchemaChange();
      this.#notify(undefined);
    } else {
      for (const app of apps) this.#notify(app);
    }
    if (this.#oversized.size === 0) return;
    for (const app of apps) if (this.#oversized.has(app)) this.#unchecked.add(app);
  }

  #read(app: string): AppReply<RegionPart> {
    const { daemon, appReader, availability, rules } = this.#inputs;
    const { database } = daemon;
    const { name, generation } = database.cluster;
    const hasSynced = this.hasSynced();
    this.#aging.watch(database, app);
    const placement = appNameProblem(app) === undefined ? appReader.app(app) : undefined;
    if (placement === undefined) {
      this.#oversized.delete(app);
      this.#rows.forget(app);
      // A null class states that the app is absent, which only an agent that has caught up can know.
      if (!hasSynced) return { app, failure: `this agent has not caught up with region ${name} yet` };
      return { app, part: { generation, class: null, machines: [] } };
    }
    const { machines: allMachines, leftOut: unreadCount, isShortened } = this.#rows.listed(app);
    const unavailable = availability.about(allMachines, workerColumns(database));
    const machines = truncateMachines(
      { instances: allMachines, ...unavailable },
      defaultViewConfig.appMachinesMax,
      rules,
    );
    const leftOut = unreadCount + allMachines.length - machines.length;
    const moves = movesOf(database, app);
    if (leftOut > 0) this.#oversized.set(app, `${leftOut} machines are left out`);
    else if (isShortened) this.#oversized.set(app, "its rows lack their long values");
    else this.#oversized.delete(app);
    const nodes = this.#workerAddresses.of(machines, unavailable.hosts, rules.addressColumn);
    const optionalFields = {
      ...(nodes && { nodes }),
      ...(Object.keys(moves).length > 0 && { moves }),
      ...(leftOut > 0 && { left_out: leftOut }),
      ...(isShortened && { shortened: true as const }),
      ...this.#ageOf(allMachines),
    };
    return { app, part: { generation, class: placement.class, machines, ...unavailable, ...optionalFields } };
  }

  /** Runs every second, and announces the changes that no event signals. */
  #tick(): void {
    this.#noteSynced();
    const late = this.#late.refresh();
    if (late.length > 0) for (const app of appsOn(this.#inputs.daemon.database, late)) this.#notify(app, "age");
    if (this.#rows.takeSchemaChange()) this.#notify(undefined);
    for (const app of this.#aging.takeDue()) this.#notify(app);
    for (const app of this.#rows.takeDue()) {
      this.#notify(app);
      this.#unchecked.add(app);
    }
    if (++this.#ticks % RECHECK_EVERY_TICKS !== 0) return;
    // Read these apps again, so that the finding clears even if no client requests them any more.
    for (const app of this.#unchecked) this.replyOf(app);
    this.#unchecked.clear();
  }

  /** Announces a change of all apps when the agent catches up with its region, or stops being caught up. */
  #noteSynced(): void {
    if (this.#hadSynced === this.#inputs.daemon.hasSynced) return;
    this.#hadSynced = !this.#hadSynced;
    this.#notify(undefined);
  }

  #notify(app: string | undefined, kind?: AppChangeKind): void {
    for (const listener of this.#listeners) listener(app, kind);
  }
}
