/** Limits and timings of replication inside one cluster. */
export interface GossipConfig {
  /** Changes that follow one another within this time are sent together. The first change never waits. */
  readonly coalesceMs: number;
  /** A batch larger than this is sent without waiting. */
  readonly coalesceBytesMax: number;
  /** A member is busy if so many frames, or its own commits, bring new changes within a window. */
  readonly busyFromFrames: number;
  readonly busyWindowMs: number;
  /** A busy member sends the changes of this time in one frame, and applies them in one transaction. */
  readonly gatherMs: number;
  /** With more origins, a report names only those that have changed in this period or the one before. */
  readonly wholeOriginsMax: number;
  readonly recentPeriodMs: number;
  /**
   * Anti-entropy starts a round after a random delay between these two, so that the rounds of many nodes spread out.
   */
  readonly syncIntervalMinMs: number;
  readonly syncIntervalMaxMs: number;
  /** After so many rounds without a change or a difference, only one round in `quietRoundsPerSync` compares. */
  readonly quietAfterRounds: number;
  readonly quietRoundsPerSync: number;
  /** A round ends when the peer has not answered by then. It may be unable to send, so the next round tries another. */
  readonly syncTimeoutMs: number;
  /**
   * Versions in one request. The next request asks for the rest, so a member that is far behind does not flood itself.
   */
  readonly wantVersionsMax: number;
  /** Requested versions are not requested from another peer before this time has passed. */
  readonly wantTimeoutMs: number;
  /** Size limit of the answer to one request. */
  readonly repairBytesMax: number;
  /** Rows that are looked up for that answer in one step of the thread, also overwritten ones. The last version is always read whole. */
  readonly repairLookupsMax: number;
  /** The answer ends after so many steps, long before the peer stops waiting for it. */
  readonly repairStepsMax: number;
  /** Size limit of a `changes` frame. */
  readonly frameBytesMax: number;
  /** Capacity of the reorder buffers. Changes beyond it are dropped and fetched again later. */
  readonly parkedBytesMax: number;
  readonly parkedVersionsMax: number;
  /** The share of that capacity that a single origin may use. */
  readonly parkedOriginShare: number;
  /** Bytes that an origin may apply before it is the next origin's turn. */
  readonly turnBytes: number;
  /** Larger clusters send changes through relays. */
  readonly directMembersMax: number;
  /** Per foreign group: contacts with a stream, and how many of them relay a change. */
  readonly contactsMax: number;
  readonly relaysPerGroup: number;
  /** The second relay of a group gets only the heads of a batch larger than this, and of any batch of a busy member. */
  readonly relayTwiceBytesMax: number;
  /** Number of relayed versions remembered, so that none is relayed twice. */
  readonly relayedVersionsMax: number;
  /**
   * In a large cluster, an advanced head is announced to `headsFanout` members. The writer, and a member that had to request the
   * version, do so `headsRepeat` times.
   */
  readonly headsEveryMs: number;
  readonly headsFanout: number;
  readonly headsRepeat: number;
  /** Delays before a missing version is requested from its first, second and third holder. */
  readonly pullAfterMs: readonly number[];
  /** Number of origins for which missing versions are tracked in this way. */
  readonly missingOriginsMax: number;
  /** Rate and burst of the changes that this member pushes. */
  readonly originBytesPerSecond: number;
  readonly originBurstBytes: number;
  /** A member that lacks more versions than this requests a snapshot of all rows instead. */
  readonly snapshotFromVersions: number;
  /**
   * The same limit just after a snapshot. Fetching the versions written meanwhile is faster than another snapshot of
   * the same size.
   */
  readonly snapshotAgainFromVersions: number;
  /** Size of one snapshot piece, which is read, and merged, in a single step of the thread. */
  readonly snapshotBytes: number;
  /**
   * A change stamped further ahead of this clock waits until it is due, so that one fast clock does not advance all
   * others.
   */
  readonly aheadMaxMs: number;
  /** A clock further ahead than this raises an alarm. */
  readonly aheadAlarmMs: number;
  /** Origins, and gaps per origin, accepted from a peer. They bound the memory that a forged frame can take. */
  readonly originsMax: number;
  readonly spansMax: number;
}

export const defaultGossipConfig: GossipConfig = {
  coalesceMs: 2,
  coalesceBytesMax: 64 << 10,
  busyFromFrames: 125,
  busyWindowMs: 500,
  gatherMs: 20,
  wholeOriginsMax: 32,
  recentPeriodMs: 30_000,
  syncIntervalMinMs: 500,
  syncIntervalMaxMs: 1500,
  quietAfterRounds: 30,
  quietRoundsPerSync: 4,
  syncTimeoutMs: 2000,
  wantVersionsMax: 20_000,
  wantTimeoutMs: 2000,
  repairBytesMax: 256 << 10,
  repairLookupsMax: 200,
  repairStepsMax: 50,
  frameBytesMax: 256 << 10,
  parkedBytesMax: 64 << 20,
  parkedVersionsMax: 10_000,
  parkedOriginShare: 0.5,
  turnBytes: 4 << 10,
  directMembersMax: 64,
  contactsMax: 3,
  relaysPerGroup: 2,
  relayTwiceBytesMax: 4 << 10,
  relayedVersionsMax: 20_000,
  headsEveryMs: 50,
  headsFanout: 3,
  headsRepeat: 3,
  pullAfterMs: [20, 100, 300],
  missingOriginsMax: 1024,
  originBytesPerSecond: 4 << 20,
  originBurstBytes: 16 << 20,
  snapshotFromVersions: 50_000,
  snapshotAgainFromVersions: 1_000_000,
  snapshotBytes: 64 << 10,
  aheadMaxMs: 500,
  aheadAlarmMs: 60_000,
  originsMax: 200_000,
  spansMax: 4096,
};

/** Limits so small that a short test reaches each of them. */
export const testGossipConfig: GossipConfig = {
  ...defaultGossipConfig,
  coalesceBytesMax: 256,
  busyFromFrames: 4,
  busyWindowMs: 40,
  wholeOriginsMax: 2,
  recentPeriodMs: 1000,
  wantVersionsMax: 7,
  repairBytesMax: 2 << 10,
  repairLookupsMax: 12,
  repairStepsMax: 3,
  frameBytesMax: 512,
  parkedBytesMax: 4 << 10,
  parkedVersionsMax: 8,
  parkedOriginShare: 1,
  turnBytes: 256,
  relayTwiceBytesMax: 200,
  relayedVersionsMax: 8,
  missingOriginsMax: 4,
  originBytesPerSecond: 8 << 10,
  originBurstBytes: 8 << 10,
  snapshotFromVersions: 25,
  snapshotAgainFromVersions: 100,
  snapshotBytes: 256,
  spansMax: 3,
};
