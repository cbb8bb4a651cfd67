/**
 * One agent of the simulated global tier: the production admission, map, quarantine and router on a model of the table. Agents
 * that publishers publish to and routers run the same code.
 */
import { type ChangedRow, CURRENT_REPLICA, type Now, replicaStateOf, type RowWrite } from "@patina/base";
import {
  type Correction,
  defaultRouterConfig,
  NOTHING_OFF,
  type Placement,
  type RouterConfig,
} from "@patina/placement";
import {
  Admission,
  defaultAdmissionConfig,
  heartbeatWrite,
  placementWrites,
  type PublishedRow,
  Quarantine,
  type QuarantinedRow,
  type Refusal,
  type RegionHeartbeat,
  MemoryIndex,
  type Router,
  startRouter,
} from "@patina/router";
import type { Clock, Connect, RegionPart } from "@patina/view";
import { TIER_LINK_CONFIG, TIER_VIEW_CONFIG } from "../links/settings.ts";
import { changedRowOf, type IndexState, IndexTable } from "./index-table.ts";
import { judgePublication, type Publication } from "./judge-publication.ts";

/** The production settings, but with shorter ages to match the publishers' shorter times. */
export const TIER_ROUTER_CONFIG: RouterConfig = {
  ...defaultRouterConfig,
  freshMs: 3000,
  staleMs: 60_000,
  silentKeepMs: 5000,
};
const ADMISSION_CONFIG = { ...defaultAdmissionConfig, rowsPerSecond: 8, rowsBurst: 12, rowsMax: 256 };
/** After this time without a peer, an agent considers itself synchronized. */
const ALONE_AFTER_MS = 1500;

export interface GlobalHost {
  /** The regions that may publish. */
  readonly regions: readonly string[];
  now(): Now;
  /** Called after rows have changed. `isOwn` is true for rows from a publisher, and false for those from a peer. */
  onTaken(states: readonly IndexState[], isOwn: boolean): void;
  onQuarantined(row: QuarantinedRow): void;
  onCorrection(correction: Correction): void;
  /** The clock and the connections of a process, which end with it. */
  process(isRunning: () => boolean): { readonly clock: Clock; readonly connect: Connect<RegionPart> };
}

export class GlobalAgent {
  readonly index: number;
  readonly #host: GlobalHost;
  table: IndexTable;
  /** The state of the running process. Everything else is on disk. */
  #running: { readonly memoryIndex: MemoryIndex; readonly admission: Admission; readonly router: Router } | undefined;
  #quarantined: readonly QuarantinedRow[] = [];
  #startedMs = 0;
  #hasCompared = false;
  #databases = 0;
  life = 0;
  /** It does not reach some other global agent. */
  isStale = false;
  readonly #replica = replicaStateOf({
    ...CURRENT_REPLICA,
    hasSynced: () => this.#hasCompared || this.#host.now().monotonicMs - this.#startedMs > ALONE_AFTER_MS,
    hasLateMembers: () => this.isStale,
  });

  constructor(index: number, host: GlobalHost) {
    this.index = index;
    this.#host = host;
    this.table = new IndexTable(`global-${index}/0`);
  }

  get isUp(): boolean {
    return this.#running !== undefined;
  }

  get memoryIndex(): MemoryIndex | undefined {
    return this.#running?.memoryIndex;
  }

  get router(): Router | undefined {
    return this.#running?.router;
  }

  noteCompared(): void {
    this.#hasCompared = true;
  }

  start(): void {
    this.life++;
    this.#startedMs = this.#host.now().monotonicMs;
    this.#hasCompared = false;
    const quarantine = new Quarantine(this.#quarantined);
    const memoryIndex = new MemoryIndex({
      rows: this.table,
      journal: { interrupted: [], during: (_states, take) => take() },
      quarantine,
      switches: () => NOTHING_OFF,
      wallMs: () => this.#host.now().wallMs,
      onQuarantined: (row) => {
        this.#quarantined = quarantine.list();
        this.#host.onQuarantined(row);
      },
    });
    const { life } = this;
    const router = startRouter({
      ...this.#host.process(() => this.life === life),
      config: TIER_ROUTER_CONFIG,
      linkConfig: TIER_LINK_CONFIG,
      viewConfig: TIER_VIEW_CONFIG,
      map: () => ({
        fib: memoryIndex.fib,
        regions: memoryIndex.regions,
        complete: this.#replica.may("report-empty"),
        expected: this.#host.regions,
        isStale: !this.#replica.may("trust-heartbeats"),
      }),
      switches: () => NOTHING_OFF,
      onCorrection: (correction) => this.#host.onCorrection(correction),
    });
    memoryIndex.follow((app) => router.source.onIndexEntriesChanged(app));
    this.#running = { memoryIndex, admission: new Admission(ADMISSION_CONFIG), router };
    memoryIndex.reload();
  }

  stop(losesDisk: boolean): void {
    this.life++;
    this.#quarantined = this.memoryIndex?.quarantine.list() ?? this.#quarantined;
    this.router?.feed.close();
    this.#running = undefined;
    if (!losesDisk) return;
    this.#quarantined = [];
    this.table = new IndexTable(`global-${this.index}/${++this.#databases}`);
  }

  /** Writes a publisher's rows, or returns why admission refused them. */
  publish(what: Publication, rows: readonly PublishedRow[]): Refusal | undefined {
    const refusal = this.#judge(what, rows);
    if (refusal === undefined) this.#write(placementWrites(what.region, what.generation, rows));
    return refusal;
  }

  heartbeat(what: Publication, beat: RegionHeartbeat): Refusal | undefined {
    const refusal = this.#judge(what, [beat]);
    if (refusal === undefined) this.#write([heartbeatWrite(what.region, beat, what.sentMs, this.#host.now().wallMs)]);
    return refusal;
  }

  /** Merges rows of a peer, or of a fault. */
  join(states: readonly IndexState[]): void {
    const taken = states.filter((state) => this.table.join(state));
    if (taken.length > 0) this.#changed(taken, false);
  }

  /** Updates the map after a fault has changed these rows. */
  touched(states: readonly IndexState[]): void {
    this.memoryIndex?.onChanged(states.map(changedRowOf));
  }

  #judge(what: Publication, rows: readonly { readonly highWater: bigint }[]): Refusal | undefined {
    if (this.#running === undefined) return undefined;
    const stamps = rows.map(({ highWater }) => highWater);
    return judgePublication({ ...this.#running, table: this.table }, what, stamps, this.#host.now());
  }

  #write(writes: readonly RowWrite[]): void {
    const taken = this.table.write(writes);
    if (taken.length > 0) this.#changed(taken, true);
  }

  #changed(states: readonly IndexState[], isOwn: boolean): void {
    const rows: ChangedRow[] = states.map(changedRowOf);
    this.memoryIndex?.onChanged(rows);
    this.#host.onTaken(states, isOwn);
  }
}

/** An answer as text for the trace. */
export function placementText({ app, result, complete, regions }: Placement): string {
  return `${app} ${result} ${complete} ${regions.map(({ region, source }) => `${region}:${source}`).join()}`;
}
