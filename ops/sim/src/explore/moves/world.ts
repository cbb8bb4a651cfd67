/**
 * Three regions with one machine id, and the machines that really run. Planning, the regions' rules and the readers are production code;
 * a region's table is a row and a note. Each row names its machine in a column that no production code reads.
 */
import type { RegionMachines } from "@patina/endpoints";
import {
  isAsRead,
  isExpired,
  isRecentMove,
  blocksNewRow,
  type StoredNote,
  type MachineAt,
  type MoveStep,
  visibleNote,
} from "@patina/moves";

export const REGIONS = ["iad", "fra", "syd"] as const;
const ID = "m";

export type Row = {
  readonly id: string;
  readonly app: string;
  readonly machine: number;
  /** Names the region. */
  readonly address: string;
};

export interface Table {
  readonly row?: Row | undefined;
  readonly writtenMs?: number | undefined;
  readonly kept?: StoredNote | undefined;
}

/** `unsure`: the history itself has made it so, and says why where it sets this. Such a machine may still never be listed twice. */
export type Fate = "runs" | "ended" | "unsure";

/** An answer that a reader may still hold. Undefined if the region does not have the app. */
export type Answer = RegionMachines | undefined;

export interface Checkpoint {
  readonly region: string;
  readonly table: Table;
  /** How many machines had begun by then. */
  readonly machines: number;
  /** The machines whose rows the region has deleted since. */
  readonly endedHere: readonly number[];
}

export class MoveWorld {
  nowMs = 1_000_000_000_000;
  tables: Readonly<Record<string, Table>> = { iad: {}, fra: {}, syd: {} };
  machines: readonly { readonly app: string; readonly bornIn: string; readonly fate: Fate }[] = [];
  /** By region, its tables since a machine last began or ended, or time was skipped. */
  past: Readonly<Record<string, readonly Table[]>> = {};
  /** A step that was decided, and is still on its way. */
  late: { readonly step: MoveStep; readonly seen: StoredNote | undefined } | undefined;
  checkpoint: Checkpoint | undefined;
  /** A rollback has not been settled yet. */
  isUnsettled = false;
  spent: Readonly<Record<string, number>> = {};
  reached: readonly string[] = [];
  /** Kept until the next step. */
  fingerprint: string | undefined;

  /** All fields are replaced and never changed, so copies share them. */
  copy(): MoveWorld {
    return Object.assign(new MoveWorld(), this);
  }

  table(region: string): Table {
    return this.tables[region] ?? {};
  }

  put(region: string, table: Table): void {
    this.past = { ...this.past, [region]: [...(this.past[region] ?? []), this.table(region)] };
    this.tables = { ...this.tables, [region]: table };
  }

  setFate(machine: number, fate: Fate): void {
    this.machines = this.machines.map((it, n) => (n === machine ? { ...it, fate } : it));
    this.past = {};
  }

  reach(what: string): void {
    if (!this.reached.includes(what)) this.reached = [...this.reached, what];
  }

  placeAt(region: string): MachineAt {
    const { row, writtenMs, kept } = this.table(region);
    const noted = { note: kept?.note, noteApp: kept?.app, notedMs: kept?.atMs };
    return { region, row, app: row?.app, writtenMs, ...noted, nowMs: this.nowMs };
  }

  regionsWith(machine: number): string[] {
    return REGIONS.filter((region) => this.table(region).row?.machine === machine);
  }

  /** False if the region refuses it. */
  write(region: string, app: string, machine: number): boolean {
    const { row, kept } = this.table(region);
    if (row === undefined && kept !== undefined && blocksNewRow(kept, app, this.nowMs)) return false;
    this.put(region, { row: { id: ID, app, machine, address: `${region}:80` }, writtenMs: ++this.nowMs, kept });
    return true;
  }

  /** As `POST /v1/moves`. False if the region refuses it. */
  perform(step: MoveStep, seen: StoredNote | undefined): boolean {
    const { region, note, app = "" } = step;
    const before = this.table(region);
    if (before.kept !== seen || !isAsRead(step.read, this.placeAt(region))) return false;
    const kept = { note, app, atMs: ++this.nowMs };
    if (step.kind === "arrive") {
      this.put(region, { row: { ...(step.row as Row), address: `${region}:80` }, writtenMs: this.nowMs, kept });
    } else this.put(region, step.kind === "depart" ? { kept } : { ...before, kept });
    return true;
  }

  /** As a move of any other machine does. */
  forget(region: string): void {
    const { kept, ...rest } = this.table(region);
    if (kept !== undefined && isExpired(kept, this.nowMs)) this.tables = { ...this.tables, [region]: rest };
  }

  /** `hasMore`: the app has other machines in the region. */
  answerOf(region: string, app: string, { row, kept }: Table, hasMore: boolean): Answer {
    const instances = row?.app === app ? [row] : [];
    const own = kept?.app === app ? kept : undefined;
    if (!hasMore && instances.length === 0 && !(own !== undefined && isRecentMove(own, this.nowMs))) return undefined;
    const note = own && visibleNote(own, this.nowMs);
    return { region, instances, ...(note && { moves: { [ID]: note } }) };
  }
}
