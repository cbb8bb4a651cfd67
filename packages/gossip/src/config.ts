/**
 * The limits and timings of replication within one cluster. Each database that writes is an origin, and numbers its
 * transactions as versions; the latest version is its head. Members push new changes to each other immediately. They
 * also compare their versions periodically and request the missing ones, which is called anti-entropy. PROTOCOL.md
 * describes both mechanisms.
 *
 * For example, a member that has an origin's versions 1–4 receives version 7. It buffers ("parks") that version, and
 * sends a request (a "want") for 5–6. The response is a "repair". Each message between members is a frame.
 *
 * In a large cluster, a writer pushes to only a few members of each group, the relays, which forward to the rest.
 */
export interface GossipConfig {
  /** Changes that follow one another within this time are sent together. The first change never waits. */
  readonly coalesceMs: number;
  /** A batch larger than this is sent without waiting. */
  readonly coalesceBytesMax: number;
  /**
   * A member is busy if it receives this many frames with new changes, or makes this many commits, in `busyWindowMs`.
   */
  readonly busyFromFrames: number;
  readonly busyWindowMs: number;
  /** How long a busy member collects changes, in order to send them in one frame or apply them in one transaction. */
  readonly gatherMs: number;
  /**
   * With more origins than this, a member's report of its versions lists only the origins that changed in the current
   * or previous period of `recentPeriodMs`.
   */
  readonly wholeOriginsMax: number;
  readonly recentPeriodMs: number;
  /**
   * Anti-entropy starts a round after a random delay between these two, so that the rounds of many nodes spread out.
   */
  readonly syncIntervalMinMs: number;
  readonly syncIntervalMaxMs: number;
  /** After this many rounds without a change or a difference, only one round in every `quietRoundsPerSync` is run. */
  readonly quietAfterRounds: number;
  readonly quietRoundsPerSync: number;
  /**
   * How long a round waits for the peer's response. The peer may be unable to send, so the next round tries another.
   */
  readonly syncTimeoutMs: number;
  /**
   * The maximum number of versions in one request, so that a member that is far behind is not flooded by the response.
   */
  readonly wantVersionsMax: number;
  /** Requested versions are not requested from another peer before this time has passed. */
  readonly wantTimeoutMs: number;
  /** The maximum size of the response to one request for versions. */
  readonly repairBytesMax: number;
  /**
   * How many rows, including overwritten ones, are looked up for a response before the thread yields to other work. The
   * last version of a step is always read in full.
   */
  readonly repairLookupsMax: number;
  /** The maximum number of such steps per response, which keeps the response well within the peer's timeout. */
  readonly repairStepsMax: number;
  /** The maximum size of a `changes` frame. */
  readonly frameBytesMax: number;
  /**
   * The capacity for received changes that are waiting to be applied. Further changes are dropped and fetched later.
   */
  readonly parkedBytesMax: number;
  readonly parkedVersionsMax: number;
  /** The fraction of that capacity that a single origin may use. */
  readonly parkedOriginShare: number;
  /** How many bytes of one origin's changes are applied before the next origin gets its turn. */
  readonly turnBytes: number;
  /** Up to this cluster size, changes are sent directly. A larger cluster is split into groups, and uses relays. */
  readonly directMembersMax: number;
  /** How many members of each other group this member keeps a stream to. `relaysPerGroup` of them relay each change. */
  readonly contactsMax: number;
  readonly relaysPerGroup: number;
  /** If a batch is larger than this, or this member is busy, a group's second relay gets only the batch's heads. */
  readonly relayTwiceBytesMax: number;
  /** How many relayed versions are remembered, so that none is relayed twice. */
  readonly relayedVersionsMax: number;
  /**
   * In a large cluster, new heads are announced to `headsFanout` members at this interval. The writer, and any member
   * that had to request the version, announce it `headsRepeat` times.
   */
  readonly headsEveryMs: number;
  readonly headsFanout: number;
  readonly headsRepeat: number;
  /** The delays before the first, second and third request for a version that was announced but has not arrived. */
  readonly pullAfterMs: readonly number[];
  /** The maximum number of origins for which such announced versions are tracked. */
  readonly missingOriginsMax: number;
  /** The rate limit and the burst size for pushing this member's own changes. */
  readonly originBytesPerSecond: number;
  readonly originBurstBytes: number;
  /** A member that lacks more versions than this requests a snapshot of all rows instead. */
  readonly snapshotFromVersions: number;
  /**
   * Replaces `snapshotFromVersions` just after a snapshot. It is higher, because fetching the versions that were
   * written during a snapshot is faster than reading another snapshot.
   */
  readonly snapshotAgainFromVersions: number;
  /** The size of one piece of a snapshot. Each piece is read, and later merged, without yielding the thread. */
  readonly snapshotBytes: number;
  /**
   * A change whose timestamp is more than this far in the future is delayed until it is due. Otherwise, one fast clock
   * would advance the hybrid logical clocks of all members.
   */
  readonly aheadMaxMs: number;
  /** A clock further ahead than this raises an alarm. */
  readonly aheadAlarmMs: number;
  /**
   * How many origins, and gaps per origin, a peer's frame may list. This limits the memory that a forged frame can use.
   */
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
