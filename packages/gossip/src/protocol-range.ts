/**
 * The versions of the replication protocol that this release supports. Two members exchange their ranges when they
 * connect, and need a version in common. Each release still supports the previous release's version, so that a cluster
 * can be upgraded one member at a time.
 */

/** The first and the last protocol version that a release speaks. */
export interface ProtocolRange {
  readonly oldest: number;
  readonly newest: number;
}

/** Every release since 0.3.0 speaks version 3. */
export const PROTOCOL: ProtocolRange = { oldest: 3, newest: 3 };

/** Do both ends of a stream speak some common version? */
export function haveCommonVersion(mine: ProtocolRange, theirs: ProtocolRange): boolean {
  return Math.max(mine.oldest, theirs.oldest) <= Math.min(mine.newest, theirs.newest);
}

export function describeProtocol({ oldest, newest }: ProtocolRange): string {
  return oldest === newest ? `protocol ${newest}` : `protocols ${oldest} to ${newest}`;
}
