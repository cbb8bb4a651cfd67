/** One agent's copy of its region's machines, and what its publisher sees of the region. */
import type { Hlc } from "@patina/base";
import type { PlacementClass, RegionMember, RegionView } from "@patina/publisher";

export interface Machine {
  readonly id: string;
  readonly app: string;
  /** Undefined for a destroyed machine. */
  readonly class: PlacementClass | undefined;
  readonly hlc: Hlc;
}

/** The content of a disk. The later stamp wins, as in the store. */
export class MachineRows {
  readonly machines = new Map<string, Machine>();
  /** By app, the latest stamp of its rows, including those that have left it. */
  readonly highs = new Map<string, Hlc>();
  high: Hlc = 0n;

  copy(): MachineRows {
    const copy = new MachineRows();
    for (const [id, machine] of this.machines) copy.machines.set(id, machine);
    for (const [app, hlc] of this.highs) copy.highs.set(app, hlc);
    copy.high = this.high;
    return copy;
  }

  /** Returns the apps whose rows have changed. */
  merge(machines: Iterable<Machine>): string[] {
    const touched = new Set<string>();
    for (const machine of machines) {
      const { id, app, hlc } = machine;
      const before = this.machines.get(id);
      if (before !== undefined && before.hlc >= hlc) continue;
      this.machines.set(id, machine);
      if (hlc > this.high) this.high = hlc;
      for (const name of [app, before?.app ?? app]) {
        touched.add(name);
        if (hlc > (this.highs.get(name) ?? 0n)) this.highs.set(name, hlc);
      }
    }
    return [...touched];
  }

  classOf(app: string): PlacementClass | undefined {
    let best: PlacementClass | undefined;
    for (const machine of this.machines.values()) {
      if (machine.app === app && best !== "serving") best = machine.class ?? best;
    }
    return best;
  }

  apps(): string[] {
    return [...new Set([...this.machines.values()].filter((each) => each.class !== undefined).map(({ app }) => app))];
  }
}

export class ExploredView implements RegionView {
  readonly nodeId: string;
  readonly api: string;
  readonly rows: MachineRows;
  mayPublish = false;
  definition = 1;
  /** The schema's view leaves this app out. */
  hidden: string | undefined;
  peers: readonly RegionMember[] = [];

  constructor(nodeId: string, rows: MachineRows) {
    this.nodeId = nodeId;
    this.api = apiOf(nodeId);
    this.rows = rows;
  }

  voters(): readonly string[] {
    return [this.nodeId, ...this.peers.map(({ nodeId }) => nodeId)];
  }

  members(): readonly RegionMember[] {
    return this.peers;
  }

  apps(): readonly string[] {
    return this.rows.apps();
  }

  classOf(app: string): PlacementClass | undefined {
    return app === this.hidden ? undefined : this.rows.classOf(app);
  }

  latestTimestampOf(app: string): Hlc {
    return this.rows.highs.get(app) ?? 0n;
  }

  latestRegionTimestamp(): Hlc {
    return this.rows.high;
  }

  hasGaps(): boolean {
    return false;
  }
}

export function apiOf(nodeId: string): string {
  return `http://${nodeId}`;
}
