/**
 * Protocol versions that this release speaks. A release keeps speaking the version of the release before it, so a
 * cluster can be upgraded member by member.
 */

/** The first and the last protocol version that a release speaks. */
export interface ProtocolRange {
  readonly oldest: number;
  readonly newest: number;
}

export const PROTOCOL: ProtocolRange = { oldest: 1, newest: 3 };

/** From this version on, frames may leave out origins that have not changed. */
export const BRIEF_FROM = 2;

/** From this version on, a member answers `mark-want`. */
export const MARKS_FROM = 3;

/** Do both ends of a stream speak some common version? */
export function haveCommonVersion(mine: ProtocolRange, theirs: ProtocolRange): boolean {
  return Math.max(mine.oldest, theirs.oldest) <= Math.min(mine.newest, theirs.newest);
}

export function describeProtocol({ oldest, newest }: ProtocolRange): string {
  return oldest === newest ? `protocol ${newest}` : `protocols ${oldest} to ${newest}`;
}
