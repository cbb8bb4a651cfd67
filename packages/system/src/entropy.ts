/**
 * An agent's only source of real randomness, for ids, keys and the seeds of its pseudo-random generators. Keeping it in
 * one place lets the rest of the code stay deterministic, so that simulations can be replayed.
 */
import { randomBytes } from "node:crypto";
import type { DbId, NodeId } from "@patina/base";

export function newNodeId(): NodeId {
  return randomBytes(16).toString("hex");
}

export function newDbId(): DbId {
  return randomBytes(8).toString("hex");
}

/** A 256-bit key for a cluster. */
export function newKey(): Uint8Array {
  return randomBytes(32);
}

/** A random initial value for a counter. It is below 2^52, so the counter never outgrows JavaScript's safe integers. */
export function newCounter(): number {
  // Combine 32 high bits with 20 low bits.
  return randomBytes(4).readUInt32LE() * 2 ** 20 + (randomBytes(4).readUInt32LE() >>> 12);
}

/** Random bytes for keys and nonces. */
export function newBytes(count: number): Uint8Array {
  return randomBytes(count);
}

export function newSeed(): number {
  return randomBytes(4).readUInt32LE();
}
