/**
 * Finds and repairs damage in this agent's replica, on behalf of the API's integrity routes. Each table's rows are
 * divided into _buckets_, and the database stores a digest (a sum of row hashes) for each bucket. A _scrub_ recomputes
 * the hashes in a background thread to find damaged buckets, and a repair fetches such a bucket's rows from a peer. The
 * class also gives access to the quarantine, which holds replicated changes that could not be applied.
 */
import { type BucketDocument, type IntegrityPort, PatinaClient, type RepairReport } from "@patina/api";
import { AppError, isUpFor, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import type { Bucket, BucketRow } from "@patina/database";
import type { AgentDriver } from "../agent-driver.ts";
import type { Maintenance } from "./maintenance.ts";

/** The timeout is long, because the peer scans a whole table to read one bucket. */
const BUCKET_TIMEOUT_MS = 60_000;
/**
 * The most attempts to replace a bucket's digest. An attempt fails if a write changes the bucket while it is being
 * read.
 */
const REBASES_MAX = 5;

export class Integrity implements IntegrityPort {
  readonly #driver: AgentDriver;
  readonly #maintenance: Maintenance;
  #isScrubbing = false;

  constructor(driver: AgentDriver, maintenance: Maintenance) {
    this.#driver = driver;
    this.#maintenance = maintenance;
  }

  quarantined(...page: Parameters<IntegrityPort["quarantined"]>): ReturnType<IntegrityPort["quarantined"]> {
    return this.#driver.database.quarantined(...page);
  }

  async retryQuarantined(): ReturnType<IntegrityPort["retryQuarantined"]> {
    return this.#driver.upkeep.retryQuarantined();
  }

  discardQuarantined(...change: Parameters<IntegrityPort["discardQuarantined"]>): boolean {
    return this.#driver.upkeep.discardQuarantined(...change);
  }

  /**
   * Only one scrub runs at a time, because it reads the whole file, and the write-ahead log cannot restart meanwhile.
   */
  async scrub(): ReturnType<IntegrityPort["scrub"]> {
    if (this.#isScrubbing) {
      throw new AppError("too-many", "this agent is already running a scrub", { hint: "Wait for it, and ask again." });
    }
    this.#isScrubbing = true;
    try {
      return await this.#maintenance.scrub();
    } finally {
      this.#isScrubbing = false;
    }
  }

  async bucket(table: string, bucket: number): Promise<BucketDocument> {
    return encodeBucket(await this.#maintenance.readBucket(table, bucket));
  }

  /** Repairs a bucket from a peer. In the report, `sound` means that its rows are all correct and match the digest. */
  async repair(table: string, bucket: number): Promise<RepairReport> {
    // Throws `table-unknown` for a wrong name, which would otherwise be reported as a failure of every peer.
    this.#driver.database.bucketDigests(table);
    const { from, rows: peerRows } = await this.#fetchFromPeer(table, bucket);
    const localBucket = await this.#maintenance.readBucket(table, bucket);
    const { rows, unresolved } = this.#driver.upkeep.repair(table, localBucket.rows, peerRows);
    const sound = unresolved === 0 && (await this.#correctDigest(table, bucket));
    return { repaired: rows.length, unresolved, from, sound };
  }

  /**
   * Is called once the bucket's rows are correct. If the stored digest still differs from them, the digest itself is
   * replaced. Returns whether the two now match.
   */
  async #correctDigest(table: string, bucket: number): Promise<boolean> {
    for (let tries = 0; tries < REBASES_MAX; tries++) {
      const reading = await this.#maintenance.readBucket(table, bucket);
      // `expected` is the stored digest, and `found` is computed from the rows.
      if (reading.expected === reading.found) return true;
      if (this.#driver.database.repairs.correctBucketDigest(table, bucket, reading)) return true;
    }
    return false;
  }

  /** Fetches the bucket's rows from the first peer that responds. */
  async #fetchFromPeer(table: string, bucket: number): Promise<{ from: string; rows: BucketRow[] }> {
    const failures: string[] = [];
    for (const { state, meta, nodeId } of this.#driver.members()) {
      if (!isUpFor("work", state)) continue;
      try {
        const client = new PatinaClient(meta.api, { timeoutMs: BUCKET_TIMEOUT_MS });
        return { from: nodeId, rows: decodeBucketRows(await client.call(API.getBucket, { path: { table, bucket } })) };
      } catch (thrown) {
        failures.push(`${meta.api}: ${messageOf(thrown)}`);
      }
    }
    throw new AppError(
      "region-unreachable",
      ["no other agent could supply the rows for the repair", ...failures].join("\n  "),
      {
        hint: "A repair needs another agent of the cluster. If none is left, restore a checkpoint.",
      },
    );
  }
}

function encodeBucket({ rows }: Bucket): BucketDocument {
  return {
    rows: rows.map(({ key, state, stamp, isSound }) => ({
      key: Buffer.from(key).toString("base64"),
      state: Buffer.from(state).toString("base64"),
      stamp: stamp === undefined ? null : { ...stamp, hlc: String(stamp.hlc) },
      is_sound: isSound,
    })),
  };
}

function decodeBucketRows({ rows }: BucketDocument): BucketRow[] {
  return rows.map(({ key, state, stamp, is_sound: isSound }) => ({
    key: Buffer.from(key, "base64"),
    state: Buffer.from(state, "base64"),
    stamp: stamp === null ? undefined : { ...stamp, hlc: BigInt(stamp.hlc) },
    isSound,
  }));
}
