/**
 * A global agent that publishers publish to and routers run: the production admission and map on the model of the index table. It
 * is copied with its world, so no function in it refers to another object.
 */
import type { Now } from "@patina/base";
import type { Heartbeat, PublishedHeartbeat, SummaryRow } from "@patina/publisher";
import { gradeOf, planResolve } from "@patina/placement";
import {
  Admission,
  defaultAdmissionConfig,
  heartbeatWrite,
  placementWrites,
  Quarantine,
  type Refusal,
  MemoryIndex,
} from "@patina/router";
import { TIER_ROUTER_CONFIG } from "../../tiers/global/global-agent.ts";
import { changedRowOf, type IndexState, IndexTable } from "../../tiers/global/index-table.ts";
import { judgePublication, type Publication } from "../../tiers/global/judge-publication.ts";

const NOTHING_OFF = { tables: [], origins: [], features: [] };

export class Core {
  readonly index: number;
  table: IndexTable;
  memoryIndex: MemoryIndex;
  admission = new Admission(defaultAdmissionConfig);
  /** True once it has compared its rows with its peer, since an empty map means nothing before that. */
  hasSynced = false;
  /** Apps by region that this router had in its map while they ran. */
  readonly known = new Set<string>();
  databases = 0;

  constructor(index: number) {
    this.index = index;
    this.table = new IndexTable(`core-${index}/0`);
    this.memoryIndex = memoryIndexOf(this.table);
  }

  /** Starts the process again, with its rows or without. */
  restart(losesRows: boolean): void {
    if (losesRows) {
      this.table = new IndexTable(`core-${this.index}/${++this.databases}`);
      this.known.clear();
    }
    this.hasSynced = false;
    this.admission = new Admission(defaultAdmissionConfig);
    this.memoryIndex = memoryIndexOf(this.table);
    this.memoryIndex.reload();
  }

  /** Returns the changed rows, or why the message is refused. */
  publish(what: Publication, rows: readonly SummaryRow[], now: Now): readonly IndexState[] | Refusal {
    const refusal = judgePublication(
      this,
      what,
      rows.map(({ highWater }) => highWater),
      now,
    );
    return refusal ?? this.write(placementWrites(what.region, what.generation, rows));
  }

  heartbeat(what: Publication, beat: Heartbeat, now: Now): readonly IndexState[] | Refusal {
    const refusal = judgePublication(this, what, [beat.highWater], now);
    const told = { ...beat, generation: what.generation, location: undefined };
    return refusal ?? this.write([heartbeatWrite(what.region, told, what.sentMs, now.wallMs)]);
  }

  join(states: Iterable<IndexState>): void {
    this.onChanged([...states].filter((state) => this.table.join(state)));
  }

  /** As `GlobalClient.readStanding`: a heartbeat of an earlier generation is none. */
  standingOf(region: string, generation: number, now: Now): PublishedHeartbeat | undefined {
    const known = this.memoryIndex.regions.get(region);
    if (known === undefined || known.generation < generation) return undefined;
    return { ageMs: gradeOf(known, now, TIER_ROUTER_CONFIG).ageMs, by: known.apis[0] ?? "" };
  }

  /** True if this router would say that the app runs nowhere, without asking any region. */
  deniesUnasked(app: string, regions: readonly string[], now: Now): boolean {
    const view = {
      fib: this.memoryIndex.fib,
      regions: this.memoryIndex.regions,
      complete: this.hasSynced,
      expected: regions,
    };
    const { asks, fallback, unasked, unverified, missing, complete } = planResolve(
      view,
      app,
      {},
      now,
      TIER_ROUTER_CONFIG,
    );
    return complete && [asks, fallback, unasked, unverified, missing].every((some) => some.length === 0);
  }

  private write(writes: Parameters<IndexTable["write"]>[0]): readonly IndexState[] {
    const states = this.table.write(writes);
    this.onChanged(states);
    return states;
  }

  private onChanged(states: readonly IndexState[]): void {
    if (states.length > 0) this.memoryIndex.onChanged(states.map(changedRowOf));
  }
}

function memoryIndexOf(table: IndexTable): MemoryIndex {
  return new MemoryIndex({
    rows: table,
    journal: { interrupted: [], during: (_states, take) => take() },
    quarantine: new Quarantine(),
    switches: () => NOTHING_OFF,
    wallMs: () => 0,
    onQuarantined: ({ reason }) => {
      throw new Error(`a publisher's row went into quarantine: ${reason}`);
    },
  });
}
