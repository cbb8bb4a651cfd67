/**
 * The limits and timings of one agent's replication. The defaults are for production, and `testAgentConfig` is for
 * simulations.
 *
 * Agents exchange messages (frames) over connections (streams). Each database writes under an id, its origin, and
 * numbers its transactions as versions. Peers normally fetch the versions that they lack. If that is not enough, one
 * agent merges another: it reads a snapshot of all the other's rows, piece by piece. A checkpoint is a backup of the
 * cluster. ops/guide/inside/replication.md has the details.
 */
import { defaultGossipConfig, type GossipConfig, testGossipConfig } from "@patina/gossip";
import { defaultMembershipConfig, type MembershipConfig, testMembershipConfig } from "@patina/membership";

/** One of a peer's send queues. `streams/lanes.ts` says which frames each of them takes. */
export type Lane = "control" | "urgent" | "own" | "relayed" | "repair";

export interface AgentConfig {
  readonly membership: MembershipConfig;
  readonly gossip: GossipConfig;
  /**
   * A received frame proves that its sender is alive. The failure detector is told so at most this often per member.
   */
  readonly heardEveryMs: number;
  /**
   * Approximate size of the remote changes applied in one step. Larger steps stall the thread, smaller ones need more
   * commits.
   */
  readonly applyBytesMax: number;
  /**
   * How many unsent bytes the transport may hold for a peer. The rest stays queued, where urgent frames can overtake
   * it.
   */
  readonly peerWindowBytes: number;
  /**
   * The size limit of each of a peer's send queues (lanes). If a lane for changes fills up, the peer is lagging, and is
   * sent only the latest version numbers instead of the changes.
   */
  readonly laneBytesMax: Readonly<Record<Lane, number>>;
  /** In a large cluster, many members change state at once. Streams are updated this long after the first change. */
  readonly updateStreamsAfterMs: number;
  /**
   * In a large cluster, a member takes turns to compare versions with the members that it has no stream to. This is the
   * interval between turns while tombstones are piling up. Otherwise, the interval is derived from `tombstoneTtlMs`.
   */
  readonly rotatingSyncEveryMs: number;
  /** A starting agent that has found no peer with newer data after this long counts as caught up. */
  readonly aloneAfterMs: number;
  /**
   * After a restart, local writes wait until peers confirm that the database is not an old copy. After the first
   * confirmation, all other members have this long to confirm too. If some do not, the database continues under a new
   * origin id.
   */
  readonly confirmAllMs: number;
  /** Received changes are synced to disk at most this often. Only synced versions are reported to peers as durable. */
  readonly syncEveryMs: number;
  /**
   * How long tombstones (records of deletions) are kept at least, unless there are very many. A member may start from a
   * checkpoint that lacks a deletion. This must therefore exceed the interval between incremental checkpoints, or every
   * checkpoint would have to be a full one.
   */
  readonly tombstoneTtlMs: number;
  /**
   * How long tombstones are kept even if there are very many. This gives all members time to learn of a joining member.
   */
  readonly tombstoneTtlMinMs: number;
  /**
   * The pause between two searches for purgeable tombstones grows by this much for each origin that the cluster has.
   */
  readonly restPerOriginMs: number;
  /**
   * A member that is dead, missing or unreachable for this long is evicted, so that it no longer keeps the others from
   * purging tombstones.
   */
  readonly evictAfterMs: number;
  /** A member evicts nobody for this long after its own start, because it needs time to learn of all live members. */
  readonly evictSettleMs: number;
  /**
   * A peer may send version 5 without a row that version 9 has overwritten, so that the receiver depends on version 9.
   * Such a version counts as lost when no peer has offered it for this long. No checkpoint is taken in the meantime.
   */
  readonly lostAfterMs: number;
  /** If every replica depends on lost versions, the members start their repairs this far apart. */
  readonly lostWriterRepairEveryMs: number;
  /** How many times a request for a snapshot piece is retried before the merge is interrupted. */
  readonly mergeRetriesMax: number;
  /** How many rows a merge checks in one step when it looks for rows that the peer has deleted. */
  readonly sweepRowsMax: number;
  /**
   * The bounds of the pause after merging a peer whose rows differ. It doubles after each merge that brings no new
   * rows.
   */
  readonly mergePauseMinMs: number;
  readonly mergePauseMaxMs: number;
  /**
   * How often an agent that sees no live member dials a seed or a known address. The members may be rejecting this
   * agent for a reason that they can report only on a stream.
   */
  readonly dialSeedEveryMs: number;
  /**
   * A process considers itself superseded once peers have reported a later process with its node id for this long. This
   * is longer than the streams of a dead process can appear to be open.
   */
  readonly supersededAfterMs: number;
  /**
   * A stream without a greeting after this time is closed, and is dialled again if this agent opened it. The time
   * allows for the handshake with a busy host. The transport gives up much sooner on a host that does not respond at
   * all.
   */
  readonly greetingTimeoutMs: number;
  /** How long a rejected stream stays open, so that the other end can read the reason and close the stream itself. */
  readonly refusalTimeoutMs: number;
  /**
   * The interval between measurements of replication lag. Each round asks the next `marksPerRound` members for their
   * latest version, as well as every member whose last response is missing.
   */
  readonly markEveryMs: number;
  readonly marksPerRound: number;
  /** A member whose changes are overdue counts as stalled when none has arrived for this long. */
  readonly stalledAfterMs: number;
  /**
   * The maximum number of concurrent connection attempts. An attempt stops counting after two rounds of `markEveryMs`.
   */
  readonly dialsAtOnceMax: number;
  /** The bounds of the delay before reconnecting, which doubles with each failure. */
  readonly redialMinMs: number;
  readonly redialMaxMs: number;
}

export const defaultAgentConfig: AgentConfig = {
  membership: defaultMembershipConfig,
  gossip: defaultGossipConfig,
  heardEveryMs: 250,
  applyBytesMax: 32 << 10,
  peerWindowBytes: 256 << 10,
  laneBytesMax: { control: 4 << 20, urgent: 4 << 20, own: 8 << 20, relayed: 4 << 20, repair: 2 << 20 },
  updateStreamsAfterMs: 100,
  rotatingSyncEveryMs: 2000,
  aloneAfterMs: 15_000,
  confirmAllMs: 2000,
  syncEveryMs: 10_000,
  tombstoneTtlMs: 2 * 3_600_000,
  tombstoneTtlMinMs: 180_000,
  restPerOriginMs: 2,
  evictAfterMs: 24 * 3_600_000,
  evictSettleMs: 600_000,
  lostWriterRepairEveryMs: 30_000,
  lostAfterMs: 2000,
  mergeRetriesMax: 3,
  sweepRowsMax: 4000,
  mergePauseMinMs: 2000,
  mergePauseMaxMs: 600_000,
  dialSeedEveryMs: 3000,
  supersededAfterMs: 15_000,
  greetingTimeoutMs: 30_000,
  refusalTimeoutMs: 5000,
  markEveryMs: 1000,
  marksPerRound: 8,
  stalledAfterMs: 25_000,
  dialsAtOnceMax: 4,
  redialMinMs: 100,
  redialMaxMs: 5000,
};

/** Limits so small that a short simulation reaches each of them. */
export const testAgentConfig: AgentConfig = {
  ...defaultAgentConfig,
  membership: testMembershipConfig,
  gossip: testGossipConfig,
  heardEveryMs: 25,
  rotatingSyncEveryMs: 200,
  applyBytesMax: 1 << 10,
  peerWindowBytes: 256,
  laneBytesMax: { control: 16 << 10, urgent: 256, own: 256, relayed: 256, repair: 8 << 10 },
  syncEveryMs: 300,
  tombstoneTtlMs: 300,
  tombstoneTtlMinMs: 200,
  lostWriterRepairEveryMs: 500,
  lostAfterMs: 500,
  sweepRowsMax: 20,
  mergePauseMinMs: 100,
  mergePauseMaxMs: 1000,
  dialSeedEveryMs: 300,
  supersededAfterMs: 1500,
  greetingTimeoutMs: 1000,
  refusalTimeoutMs: 1000,
};
