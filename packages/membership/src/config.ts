/**
 * The timings and limits of the membership protocol, which detects failed members with SWIM and Lifeguard. The defaults
 * are the recommended values for one region.
 *
 * Members probe each other with pings. A member that does not respond is accused, which makes it a suspect, and is
 * declared dead unless it refutes the accusation in time. Such news spreads by gossip, as rumours. Each member keeps a
 * list of all members, its roster, in which dead and departed members remain for a while as tombstones.
 */
import { assert } from "@patina/base";

export interface MembershipConfig {
  /**
   * In each interval, `probesPerInterval` members are probed at once. A node that seems to be slow or cut off itself
   * raises its "local health score" from 0, and multiplies the interval by 1 + that score.
   */
  readonly probeIntervalMs: number;
  /** Three probes detect a failed member within two intervals at any cluster size, and cost six datagrams a second. */
  readonly probesPerInterval: number;
  /**
   * The bounds of the timeout for a direct ack, after which other members are asked to probe the target. Within the
   * bounds, the timeout adapts to the peer's round-trip time.
   */
  readonly directTimeoutMinMs: number;
  readonly directTimeoutMaxMs: number;
  /**
   * How many members (helpers) are asked to probe a target. With three, one lossy link is not mistaken for a failure.
   */
  readonly helpersMax: number;
  /** How many probes this node runs for other members at once. Further requests are dropped without a response. */
  readonly relaysMax: number;
  /**
   * How long a helper waits for the target. It must be shorter than the rest of the requester's probe interval, or the
   * helper's report of failure (a nack) would arrive too late.
   */
  readonly relayTimeoutMaxMs: number;
  /** How long a suspect must stay silent before that is reported. Most false suspicions are refuted sooner. */
  readonly silenceMinMs: number;
  /** How many members this node probes out of turn at once. Further suspects wait for a later second. */
  readonly inquiriesMax: number;
  /**
   * The minimum suspicion timeout is the greater of this and `suspicionPerDecadeMs × log10 N`, for N members. The
   * default is 5 s, because most process stalls are shorter.
   */
  readonly suspicionMinMs: number;
  readonly suspicionPerDecadeMs: number;
  /** If no other member confirms a suspicion, its timeout is the minimum multiplied by this factor. */
  readonly suspicionMaxFactor: number;
  /**
   * How many further members must confirm a suspicion to reduce its timeout to the minimum. A cluster with fewer than
   * `confirmationsFrom` members always uses the minimum.
   */
  readonly confirmations: number;
  readonly confirmationsFrom: number;
  /** The worst local health score. 0 is the best. */
  readonly localHealthMax: number;
  /**
   * If a timer fires more than this late, this process has stalled, and does not blame other members for missing acks.
   */
  readonly lateTickMs: number;
  /**
   * If timers fire this late on average, the host is overloaded, and the node does its periodic work at half the rate.
   * Each further multiple of this delay slows the work down more, up to `localHealthMax` steps.
   */
  readonly overloadStepMs: number;
  /**
   * The slowdown applies only from this cluster size on. In a smaller cluster, rumours are cheap, and failures are
   * detected on time despite the load.
   */
  readonly overloadFromMembers: number;
  /**
   * The node considers itself isolated if more than `isolationFraction` of its last `isolationWindow` probes failed.
   */
  readonly isolationWindow: number;
  readonly isolationFraction: number;
  /**
   * An isolated node may still accuse one member per interval of this length. Otherwise, the survivors of a large
   * outage would never declare the failed members dead.
   */
  readonly isolatedAccusationMs: number;
  /** While rumours are queued, they are sent to `gossipFanout` members at this interval. Probes carry rumours too. */
  readonly gossipIntervalMs: number;
  readonly gossipFanout: number;
  /** A rumour is sent `retransmitFactor × ceil(log10(N + 1))` times. */
  readonly retransmitFactor: number;
  /**
   * The size of the rumour queue. On overflow, the most-sent rumour is dropped, and a roster exchange makes up for it.
   */
  readonly rumoursMax: number;
  /** The maximum datagram size before encryption, which adds 58 bytes. 1,200 bytes in total avoid IP fragmentation. */
  readonly datagramBytesMax: number;
  readonly addressBytesMax: number;
  readonly apiBytesMax: number;
  /**
   * The maximum number of known nodes, including tombstones. A further node replaces the oldest tombstone, or is
   * ignored if there is none.
   */
  readonly membersMax: number;
  /**
   * The bounds of the delay between attempts to contact seeds that are not live members. The node never stops trying.
   */
  readonly joinBackoffMinMs: number;
  readonly joinBackoffMaxMs: number;
  /** How many addresses each join attempt contacts. The next attempt continues with the following ones. */
  readonly joinFanout: number;
  /**
   * How often the node contacts one dead or departed member. Nothing else reunites the two sides after a network
   * partition, so this determines how soon they find each other.
   */
  readonly reconnectIntervalMs: number;
  /** How long dead and departed nodes are remembered. If this is too short, a delayed rumour can revive such a node. */
  readonly tombstoneMs: number;
  /** How often expired tombstones are removed. */
  readonly reapIntervalMs: number;
  /**
   * How many dead members are still contacted after their tombstones have expired, because a network partition can
   * outlast a tombstone. Beyond this limit, the oldest entry is dropped.
   */
  readonly forgottenMax: number;
  /**
   * These three are minimum intervals per peer: between accusations, roster exchanges, and responses to roster
   * requests.
   */
  readonly accusationIntervalMs: number;
  readonly exchangeIntervalMs: number;
  readonly rosterIntervalMs: number;
  /**
   * Rosters are expected to differ while rumours are spreading, so they are not exchanged then. After this long without
   * any exchange, they are exchanged anyway.
   */
  readonly exchangeAnywayMs: number;
  /**
   * The maximum number of datagrams for one roster. Of a larger roster, each request gets a part with a random start.
   */
  readonly rosterDatagramsMax: number;
  /** How many members this node notifies directly when it leaves. They pass the news on. */
  readonly leaveFanout: number;
  /**
   * The largest accepted increase of an incarnation number. Without a limit, one bad record could carry a number that a
   * healthy node cannot exceed, so the node could never refute an accusation again.
   */
  readonly incarnationJumpMax: number;
  /** A member whose main thread lags by more than this is unfit: it is not given work for others, such as relaying. */
  readonly lagMaxMs: number;
  /**
   * A member is also unfit if it returned after being declared dead more than `flapsMax` times within `flapWindowMs`.
   */
  readonly flapsMax: number;
  readonly flapWindowMs: number;
  /** How far a member's boot number, which is based on its start time in Unix ms, may be ahead of this host's clock. */
  readonly bootAheadMs: number;
  /**
   * How many recent pings are remembered. An ack that matches none is too old or meant for another node, and is
   * ignored.
   */
  readonly pingsRememberedMax: number;
}

export const defaultMembershipConfig: MembershipConfig = {
  probeIntervalMs: 1_000,
  probesPerInterval: 3,
  directTimeoutMinMs: 150,
  directTimeoutMaxMs: 500,
  helpersMax: 3,
  relaysMax: 64,
  relayTimeoutMaxMs: 350,
  silenceMinMs: 300,
  inquiriesMax: 16,
  suspicionMinMs: 5_000,
  suspicionPerDecadeMs: 4_000,
  suspicionMaxFactor: 6,
  confirmations: 2,
  confirmationsFrom: 5,
  localHealthMax: 7,
  lateTickMs: 250,
  overloadStepMs: 6,
  overloadFromMembers: 32,
  isolationWindow: 20,
  isolationFraction: 0.3,
  isolatedAccusationMs: 30_000,
  gossipIntervalMs: 200,
  gossipFanout: 3,
  retransmitFactor: 4,
  rumoursMax: 1_024,
  datagramBytesMax: 1_142,
  addressBytesMax: 128,
  apiBytesMax: 256,
  membersMax: 5_000,
  joinBackoffMinMs: 1_000,
  joinBackoffMaxMs: 30_000,
  joinFanout: 8,
  reconnectIntervalMs: 1_000,
  tombstoneMs: 48 * 3_600_000,
  reapIntervalMs: 60_000,
  forgottenMax: 64,
  accusationIntervalMs: 1_000,
  exchangeIntervalMs: 5_000,
  rosterIntervalMs: 500,
  exchangeAnywayMs: 10_000,
  rosterDatagramsMax: 64,
  leaveFanout: 64,
  incarnationJumpMax: 2 ** 20,
  lagMaxMs: 2_000,
  flapsMax: 3,
  flapWindowMs: 600_000,
  bootAheadMs: 60_000,
  pingsRememberedMax: 1024,
};

/** Runs ten times as fast and has tiny limits, so that tests often reach cases that are rare in production. */
export const testMembershipConfig: MembershipConfig = {
  ...defaultMembershipConfig,
  probeIntervalMs: 100,
  directTimeoutMinMs: 15,
  directTimeoutMaxMs: 50,
  relaysMax: 4,
  relayTimeoutMaxMs: 35,
  silenceMinMs: 30,
  inquiriesMax: 4,
  suspicionMinMs: 500,
  suspicionPerDecadeMs: 400,
  lateTickMs: 25,
  overloadStepMs: 0.6,
  overloadFromMembers: 5,
  isolatedAccusationMs: 3_000,
  gossipIntervalMs: 20,
  rumoursMax: 8,
  datagramBytesMax: 400,
  addressBytesMax: 64,
  apiBytesMax: 64,
  membersMax: 32,
  joinBackoffMinMs: 100,
  joinBackoffMaxMs: 3_000,
  joinFanout: 2,
  reconnectIntervalMs: 500,
  tombstoneMs: 60_000,
  reapIntervalMs: 1_000,
  accusationIntervalMs: 100,
  exchangeIntervalMs: 500,
  rosterIntervalMs: 50,
  exchangeAnywayMs: 1_000,
  rosterDatagramsMax: 8,
  leaveFanout: 2,
  lagMaxMs: 200,
  flapWindowMs: 20_000,
};

/** The maximum encoded size of a member record, excluding its address and API URL. */
const RECORD_BYTES_MAX = 64;

export function checkMembershipConfig(config: MembershipConfig): void {
  assert(
    config.directTimeoutMaxMs + config.relayTimeoutMaxMs < config.probeIntervalMs,
    "a helper's nack arrives within the probe interval",
  );
  assert(config.directTimeoutMinMs <= config.directTimeoutMaxMs, "the direct timeout's bounds are in order");
  assert(config.suspicionMaxFactor >= 1, "the longest suspicion is not shorter than the shortest");
  assert(config.joinBackoffMinMs <= config.joinBackoffMaxMs, "the join backoff's bounds are in order");
  const recordBytes = RECORD_BYTES_MAX + config.addressBytesMax + config.apiBytesMax;
  assert(config.datagramBytesMax >= 2 * recordBytes, "a datagram holds its sender's record and one more");
}
