/**
 * Builds the frames in which this member tells a peer which versions (transactions) it holds from each writer (origin).
 * There are three sizes: `sum` has only hashes, `recent` lists the origins that have changed recently, and `holdings`
 * lists all origins. A report is flagged as durable if its versions are on disk, which peers need to know before they
 * purge tombstones.
 */
import { holdingsWithin, type NodeId, type Now } from "@patina/base";
import { type Frame, NOT_COMPARABLE, RecentOrigins, type Report } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { StorePort } from "../ports.js";
import type { ReplicaEffect } from "./replica-effect.js";
import type { Durable, TombstoneGc } from "./tombstone-gc.js";

export interface ReportsParts {
  readonly store: StorePort;
  readonly config: AgentConfig;
  readonly tombstoneGc: TombstoneGc;
}

export class Reports {
  readonly #parts: ReportsParts;
  readonly #recentOrigins: RecentOrigins;
  /** The revision of the last durable report that each peer was sent. */
  readonly #reportedMarks = new Map<NodeId, number>();

  constructor({ store, config, tombstoneGc }: ReportsParts) {
    this.#parts = { store, config, tombstoneGc };
    this.#recentOrigins = new RecentOrigins(store.held, config.gossip);
  }

  onRound(now: Now): void {
    this.#recentOrigins.age(now);
  }

  forgetPeer(peer: NodeId): void {
    this.#reportedMarks.delete(peer);
  }

  sum(to: NodeId, isReply: boolean): ReplicaEffect {
    const { store } = this.#parts;
    const digest = store.comparableDigest() ?? NOT_COMPARABLE;
    return frameTo(to, { kind: "sum", holdingsHash: store.held.hash(), digest, isReply, isDurable: this.#isDurable });
  }

  /** Reports the versions that are held now, whether or not they are on disk yet. */
  present(to: NodeId, isReply: boolean): ReplicaEffect {
    return this.#report(to, { isReply, isDurable: this.#isDurable });
  }

  /**
   * Reports the versions that were on disk at the last sync, once per sync and peer. A busy cluster needs this separate
   * report, because two members never hold the same versions, and a `sum` with a different hash says nothing about
   * them.
   */
  durable(to: NodeId): ReplicaEffect[] {
    const { durable } = this.#parts.tombstoneGc;
    if (durable === undefined || this.#reportedMarks.get(to) === durable.mark) return [];
    this.#reportedMarks.set(to, durable.mark);
    return [this.#report(to, { isReply: true, isDurable: true }, durable)];
  }

  /** Repeats a `recent` report in full, for a peer that differs in the origins which that report left out. */
  again(to: NodeId, { isReply, isDurable }: Report): ReplicaEffect[] {
    const { durable } = this.#parts.tombstoneGc;
    const present = this.#whole(to, { isReply, isDurable: this.#isDurable });
    if (!isDurable || this.#isDurable || durable === undefined) return [present];
    return [present, this.#whole(to, { isReply: true, isDurable: true }, durable)];
  }

  /**
   * Whether all held versions are on disk and no dependency is missing. Peers purge tombstones only on such a report.
   */
  get #isDurable(): boolean {
    return this.#parts.store.isDurable && this.#parts.store.isComplete;
  }

  #report(to: NodeId, flags: Report, earlier?: Durable): ReplicaEffect {
    const recent = this.#recentOrigins.describe(earlier);
    return recent === undefined
      ? this.#whole(to, flags, earlier)
      : frameTo(to, { kind: "recent", ...recent, ...flags });
  }

  #whole(to: NodeId, flags: Report, earlier?: Durable): ReplicaEffect {
    const { store, config } = this.#parts;
    const holdings = holdingsWithin(earlier?.holdings ?? store.holdings(), config.gossip.spansMax);
    return frameTo(to, { kind: "holdings", holdings, ...flags });
  }
}

function frameTo(to: NodeId, frame: Frame): ReplicaEffect {
  return { kind: "frame", to, frame };
}
