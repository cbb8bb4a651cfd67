/**
 * Generates the ids with which clients resume a live query (a SQL subscription). They are UUIDs, because Corrosion's
 * clients parse them as such, and they are random, because an id must not repeat after a restart.
 */
import { newNodeId } from "@patina/system";

/** 128 random bits as a version 4 UUID. */
export function newLiveQueryId(): string {
  // A node id consists of 32 random hexadecimal digits. The UUID's version and variant overwrite six of their bits.
  const hex = newNodeId();
  const variant = ((Number.parseInt(hex.charAt(16), 16) & 3) | 8).toString(16);
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-4${hex.slice(13, 16)}-${variant}${hex.slice(17, 20)}-${hex.slice(20)}`;
}
