/** Limits and timings of one agent, with those of its membership and gossip. */
import { defaultGossipConfig, type GossipConfig, testGossipConfig } from "@patina/gossip";
import { defaultMembershipConfig, type MembershipConfig, testMembershipConfig } from "@patina/membership";
import type { Lane } from "./streams/lanes.js";

export interface AgentConfig {
  readonly membership: MembershipConfig;
  readonly gossip: GossipConfig;
  /** Membership is told at most this often that a member is alive because its frames arrive. */
  readonly heardEveryMs: number;
  /**
   * Approximate size of the remote changes applied in one step. Larger steps stall the thread, smaller ones need more
   * commits.
   */
  readonly applyBytesMax: number;
  /** Bytes handed to a peer's stream at a time. More urgent frames can still overtake the rest. */
  readonly peerWindowBytes: number;
  /**
   * Bytes that may wait for a peer in each lane. If a lane with changes is full, the peer is lagging and gets only
   * heads.
   */
  readonly laneBytesMax: Readonly<Record<Lane, number>>;
  /** In a large cluster, many members change state at once. Streams are updated this long after the first change. */
  readonly updateStreamsAfterMs: number;
  /**
   * In a large cluster, a member syncs in turn with members it keeps no stream to. It moves on to the next one this
   * often while tombstones pile up, and otherwise only as often as their normal life needs.
   */
  readonly rotatingSyncEveryMs: number;
  /** If no seed answers for this long, the agent assumes that there is no peer to catch up with. */
  readonly aloneAfterMs: number;
  /**
   * After a restart, local writes wait until a peer has confirmed that this database is the latest of its node. All
   * other members then have this much time to confirm, too. If some do not, the next versions are issued under a new
   * id.
   */
  readonly confirmAllMs: number;
  /**
   * While remote changes stream in, they are synced to disk at most this often. Only synced versions are reported to
   * other members.
   */
  readonly syncEveryMs: number;
  /**
   * Tombstones are kept at least this long, unless there are very many. A member may start from a checkpoint that lacks
   * the deletion, so this must exceed the interval of deltas, or each delta would have to be a full base.
   */
  readonly tombstoneTtlMs: number;
  /**
   * With very many tombstones, they are kept at least this long: a member may be joining that not every other knows
   * yet.
   */
  readonly tombstoneTtlMinMs: number;
  /** For each origin, so much time lies between two searches for tombstones that can be forgotten. */
  readonly restPerOriginMs: number;
  /**
   * Members that are dead, missing or unreachable for this long are evicted, so that their copy no longer delays
   * forgetting tombstones.
   */
  readonly evictAfterMs: number;
  /** A member evicts no other this soon after its own start, because it needs time to hear of all live members. */
  readonly evictSettleMs: number;
  /** A dependency counts as lost when no peer has offered it for this long. No checkpoint is taken until then. */
  readonly lostAfterMs: number;
  /** If no member is complete, members start to repair a lost writer this far apart. */
  readonly lostWriterRepairEveryMs: number;
  /** Number of times a silent member is asked again for a piece of its rows. Then the merge is interrupted. */
  readonly mergeRetriesMax: number;
  /** Rows that a merge checks for forgotten deletions in one step. */
  readonly sweepRowsMax: number;
  /** Pause after a merge with a differing peer, doubled from the minimum to the maximum while merges bring nothing. */
  readonly mergePauseMinMs: number;
  readonly mergePauseMaxMs: number;
  /**
   * Without any live member, one seed or known address is dialed this often. It may refuse this agent for a reason that
   * only a stream reports.
   */
  readonly dialSeedEveryMs: number;
  /**
   * A process that hears for this long of a later process with its node id considers itself superseded. Streams of a
   * dead process look open for a shorter time.
   */
  readonly supersededAfterMs: number;
  /**
   * A stream without a greeting after this time is closed, and redialed if this agent opened it. It includes the handshake with
   * a busy host. The transport gives up much sooner on a host that does not answer at all.
   */
  readonly greetingTimeoutMs: number;
  /** A refused stream is closed after this time, unless the other end has read the reason and closed it. */
  readonly refusalTimeoutMs: number;
  /** So often, a member asks so many others in turn for their latest version, and all whose answer is missing. */
  readonly markEveryMs: number;
  readonly marksPerRound: number;
  /** A late member is stalled when nothing of it has arrived for this long. */
  readonly stalledAfterMs: number;
  /** Dials without an answer yet. Further members wait for their turn, but not for a dial that has hung for two rounds of marks. */
  readonly dialsAtOnceMax: number;
  /** Delay before redialing, doubled with each failure from the minimum to the maximum. */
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
