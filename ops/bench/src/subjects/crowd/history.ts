/** The changes of an imitated region: its hosts, past and present, and their machines. All of its members hold all of them. */
import {
  type Change,
  HeldTable,
  HlcClock,
  must,
  type NodeId,
  type OriginId,
  originId,
  originNode,
  Ranges,
  type Rng,
  type SqlValue,
} from "@patina/base";
import type { OriginRanges } from "@patina/gossip";
import { encodeBody, encodeKey, encodeState, NO_TABLE } from "@patina/database";
import { newDbId, newNodeId, systemNow } from "@patina/system";

interface Row {
  readonly table: string;
  readonly key: string;
  /** Without columns at their default, as members send them. */
  readonly values: Readonly<Record<string, SqlValue>>;
}

const MACHINES_PER_APP = 4;
const MACHINES_PER_CHANGE = 100;

export class History {
  readonly held = new HeldTable();
  readonly #origins: readonly OriginId[];
  readonly #machines: number;
  readonly #rng: Rng;
  readonly #clock = new HlcClock();
  readonly #changes = new Map<OriginId, Change[]>();

  constructor(nodes: readonly NodeId[], machines: number, rng: Rng) {
    this.#origins = nodes.map((node) => originId(node, newDbId()));
    this.#machines = machines;
    this.#rng = rng;
  }

  /** Writes the past: `formerHosts` have come and were evicted, and the members have enlisted and started their machines. */
  begin(formerHosts: number): void {
    const former = Array.from({ length: formerHosts }, () => originId(newNodeId(), newDbId()));
    for (const origin of former) this.#issue(origin, hostRows(origin, true));
    this.#origins.forEach((origin, index) => {
      this.#issue(origin, hostRows(origin, false));
      const rows: Row[] = [];
      for (let n = index; n < this.#machines; n += this.#origins.length) rows.push(this.#machine(n, "started"));
      while (rows.length > 0) this.#issue(origin, rows.splice(0, MACHINES_PER_CHANGE));
    });
  }

  /** A worker reports on one of its machines. One report in ten changes the machine's state, which is in an index. */
  next(): Change {
    const n = this.#rng.below(this.#machines);
    return this.#issue(this.#ownerOf(n), [this.#machine(n, this.#rng.chance(0.05) ? "stopped" : "started")]);
  }

  /** Records a change of the real agent. */
  add(change: Change): void {
    const changes = this.#changes.get(change.origin) ?? [];
    if (change.version !== changes.length + 1) return;
    changes.push(change);
    this.#changes.set(change.origin, changes);
    this.held.set(change.origin, { head: change.version, gaps: Ranges.empty });
  }

  find({ origin, versions }: OriginRanges): Change[] {
    return versions.spans.flatMap(([low, high]) => this.#changes.get(origin)?.slice(low - 1, high) ?? []);
  }

  #ownerOf(machine: number): OriginId {
    return must(this.#origins[machine % this.#origins.length], "a member");
  }

  #machine(n: number, state: string): Row {
    const values = {
      address: `10.${(n >> 16) & 255}.${(n >> 8) & 255}.${n & 255}:8080`,
      app: `app-${Math.floor(n / MACHINES_PER_APP)}`,
      cpus: 2n,
      memory_mb: 2048n,
      state,
      updated_ms: BigInt(systemNow().wallMs),
      worker: workerOf(this.#ownerOf(n)),
    };
    return { table: "machines", key: `machine-${n}`, values };
  }

  #issue(origin: OriginId, rows: readonly Row[]): Change {
    const hlc = this.#clock.tick(systemNow().wallMs);
    const encoded = rows.map(({ table, key, values }) => {
      return { table, key: encodeKey([key]), epoch: 0, hlc, state: encodeState(NO_TABLE, [], Object.entries(values)) };
    });
    const change = { origin, version: (this.held.get(origin)?.head ?? 0) + 1, hlc, body: encodeBody(encoded, hlc) };
    this.add(change);
    return change;
  }
}

function workerOf(origin: OriginId): string {
  return `worker-${origin.slice(0, 12)}`;
}

function hostRows(origin: OriginId, isGone: boolean): Row[] {
  const node = originNode(origin);
  const db = origin.slice(node.length);
  const rows: Row[] = [
    { table: "_patina_members", key: node, values: isGone ? { db, evicted: 1n } : { db } },
    { table: "_patina_workers", key: node, values: { worker: workerOf(origin) } },
  ];
  const departure = { table: "_patina_members", key: `${node}/gone`, values: { db: "left", evicted: 1n } };
  return isGone ? [...rows, departure] : rows;
}
