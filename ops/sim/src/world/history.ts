/**
 * Records what no node of the cluster knows as a whole: every commit with its effect on rows, and every write that was
 * acknowledged to a client. The record does not use the cluster's own code, which is judged by it.
 */
import { type Change, compareStamps, type Holdings, holds, type OriginId, type Stamp } from "@patina/base";
import type { ChanceToForget, WrittenRow } from "../machine/witness.ts";

/** A write that was reported to its client as durable. */
export interface Acknowledged {
  readonly node: number;
  readonly ledgerId: string;
  readonly origin: OriginId;
  readonly version: number;
}

export interface RowState extends WrittenRow {
  readonly stamp: Stamp;
}

export class History {
  readonly acknowledged: Acknowledged[] = [];
  /** Acknowledged writes whose only copies were on lost disks. */
  readonly allowedLosses = new Set<string>();
  readonly chancesToForget: ChanceToForget[] = [];
  /**
   * Ownership conflicts whose record was on a lost disk, as `key@epoch`. The other members already had the winning row, so they
   * saw no conflict.
   */
  readonly lostConflicts = new Set<string>();
  /**
   * Origins that issued a version twice, because a disk was put back and no member that held the version was asked. Their
   * versions do not form one history. That excuses no lost write.
   */
  readonly forked = new Set<OriginId>();
  /**
   * True once members have given up versions of a lost node: rows that those had overwritten may be missing, and
   * their own rows may be there.
   */
  hasLostRows = false;
  /** Broken rules, each with its letter. */
  readonly findings: string[] = [];
  #mayDiffer = false;
  readonly #lastStamp = new Map<OriginId, { node: number; version: number; hlc: bigint }>();
  readonly #rows = new Map<string, RowState[]>();

  /** Records a broken rule. Only the first ones are kept, since the others usually follow from them. */
  violated(rule: string, what: string): void {
    if (this.findings.length < 20) this.findings.push(`${rule}: ${what}`);
  }

  /**
   * H1: the stamps of an origin only grow, whatever its clock does. `isHeld`: another member already has this version. A
   * version that was lost with a disk, and that no member has, may be issued again.
   */
  committed(node: number, { origin, version, hlc }: Change, rows: readonly WrittenRow[], isHeld: boolean): void {
    const before = this.#lastStamp.get(origin);
    const isAgain = before !== undefined && before.node === node && version <= before.version && !isHeld;
    if (isAgain) this.#forgetFrom(origin, version);
    const last = isAgain ? undefined : before;
    if (last !== undefined && last.node !== node)
      this.violated("H1", `nodes ${last.node} and ${node} wrote as ${origin}`);
    else if (last !== undefined && version <= last.version) this.forked.add(origin);
    else if (last !== undefined && hlc <= last.hlc)
      this.violated("H1", `${origin} stamped ${version} no later than the one before`);
    if (isAgain || last === undefined || version > last.version) this.#lastStamp.set(origin, { node, version, hlc });
    for (const row of rows) this.#note({ ...row, stamp: { epoch: row.epoch, hlc, origin, version } });
  }

  /** The rows that a member must show if it holds exactly these versions: each row in its greatest state. */
  expectedRows(table: string, holdings: Holdings): Map<string, string> {
    const expected = new Map<string, string>();
    for (const states of this.#rows.values()) {
      if (states[0]?.table !== table) continue;
      const held = states.filter(({ stamp }) => holds(holdings.get(stamp.origin), stamp.version));
      const greatest = held.reduce<RowState | undefined>(
        (a, b) => (a && compareStamps(a.stamp, b.stamp) > 0 ? a : b),
        undefined,
      );
      if (greatest?.text !== undefined) expected.set(greatest.key, greatest.text);
    }
    return expected;
  }

  /** Writes that lose to a deletion which a member may have forgotten without them, since it did not wait for their writer. */
  lateWrites(): RowState[] {
    return [...this.#rows.values()].flatMap((states) =>
      states.filter(({ stamp, text }) => {
        if (text === undefined) return false;
        const deletions = states.filter((it) => it.text === undefined && compareStamps(it.stamp, stamp) > 0);
        return this.chancesToForget.some(({ before, holdings, copies }) => {
          const isHeld = ({ origin, version }: Stamp): boolean => holds(holdings.get(origin), version);
          return (
            !isHeld(stamp) &&
            !copies.includes(stamp.origin) &&
            deletions.some((it) => it.stamp.hlc < before && isHeld(it.stamp))
          );
        });
      }),
    );
  }

  /** The known causes for which members with equal versions differ until they have merged their rows. */
  get mayDiffer(): boolean {
    return (this.#mayDiffer ||= this.forked.size > 0 || this.hasLostRows || this.lateWrites().length > 0);
  }

  /** Every recorded state of each row in this table. */
  states(table: string): readonly (readonly RowState[])[] {
    return [...this.#rows.values()].filter(([first]) => first?.table === table);
  }

  /** Forgets this version and all later ones of the origin, since the only disk that had them was lost. */
  #forgetFrom(origin: OriginId, version: number): void {
    const isLost = ({ stamp }: RowState): boolean => stamp.origin === origin && stamp.version >= version;
    for (const [id, states] of this.#rows)
      this.#rows.set(
        id,
        states.filter((state) => !isLost(state)),
      );
  }

  #note(state: RowState): void {
    const id = `${state.table}/${state.key}`;
    const states = this.#rows.get(id);
    if (states === undefined) this.#rows.set(id, [state]);
    else states.push(state);
  }
}
