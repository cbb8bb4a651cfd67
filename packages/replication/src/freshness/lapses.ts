/** What members say about leases that have lapsed, and whose lapse their disks do not take. See ops/guide/inside/hosts.md. */
import type { HeldVersions, NodeId, OriginId } from "@patina/base";
import { type LapseReport, LAPSES_MAX, type ToldLapse } from "@patina/gossip";

interface Version {
  readonly origin: OriginId;
  readonly head: number;
}

interface Heard {
  readonly leases: number;
  /** When the member last said so, at the earliest. */
  readonly saidMs: number;
  /** When it was last down. Its word stands meanwhile, since its agent may only be restarting. */
  readonly downMs?: number;
  /** The member's latest version when it first took a lapse back. */
  readonly endsWith?: Version;
}

export class Lapses {
  /** What this member says. */
  own: LapseReport = { leases: 0, isPartial: true };
  /** The running members that this one asks. In a large cluster, it hears of the others through these. */
  asked: ReadonlySet<NodeId> = new Set();
  readonly #heard = new Map<NodeId, Heard>();
  /** Older words are neither passed on nor taken. */
  #oldestMs = -Infinity;

  /** The bits of the lapsed leases, for each other member that has any. */
  get heard(): ReadonlyMap<NodeId, number> {
    return new Map([...this.#heard].map(([node, { leases }]) => [node, leases]));
  }

  /** A lapse ends only when this copy has what the member wrote before that. A mark may overtake the row of a failed service. */
  hear(
    node: NodeId,
    report: LapseReport,
    latest: Version & { readonly atMs: number },
    held: Pick<HeldVersions, "get">,
  ): void {
    const before = this.#heard.get(node);
    const leases = report.leases | (before?.leases ?? 0);
    if (leases === 0) return;
    const endsWith = before?.endsWith ?? latest;
    if (before === undefined || leases === report.leases || report.isPartial)
      this.#heard.set(node, { leases, saidMs: latest.atMs });
    else if ((held.get(endsWith.origin)?.head ?? 0) < endsWith.head)
      this.#heard.set(node, { ...before, leases, endsWith });
    else if (report.leases === 0) this.#heard.delete(node);
    else this.#heard.set(node, { leases: report.leases, saidMs: latest.atMs });
  }

  /** What this member passes on to `asker`. */
  tell(asker: NodeId, nowMs: number): ToldLapse[] {
    return [...this.#heard]
      .filter(([node, { saidMs, endsWith }]) => node !== asker && saidMs >= this.#oldestMs && endsWith === undefined)
      .slice(0, LAPSES_MAX)
      .map(([node, { leases, saidMs }]) => ({ node, leases, ageMs: Math.ceil(nowMs - saidMs) }));
  }

  /** Ages count from the question, so a word that goes round in a circle grows old. */
  hearOfOthers(lapses: readonly ToldLapse[], askedMs: number): void {
    for (const { node, leases, ageMs } of lapses) {
      const saidMs = askedMs - ageMs;
      const isNews = saidMs > Math.max(this.#oldestMs, this.#heard.get(node)?.saidMs ?? -Infinity);
      if (isNews && leases !== 0 && !this.asked.has(node)) this.#heard.set(node, { leases, saidMs });
    }
  }

  /** Call it in each round. The lapse of a running member that this one does not ask ends when nobody has repeated it since `oldestMs`. */
  keep(asked: ReadonlySet<NodeId>, isDown: (node: NodeId) => boolean, nowMs: number, oldestMs: number): void {
    [this.asked, this.#oldestMs] = [asked, oldestMs];
    for (const [node, heard] of this.#heard) {
      if (isDown(node)) this.#heard.set(node, { ...heard, downMs: nowMs });
      else if (!asked.has(node) && Math.max(heard.saidMs, heard.downMs ?? -Infinity) < oldestMs)
        this.#heard.delete(node);
    }
  }
}
