/** Finds and repairs damage in this agent's copy, with its store and its maintenance thread. */
import { type BucketDocument, type IntegrityPort, PatinaClient, type RepairReport } from "@patina/api";
import { AppError, messageOf } from "@patina/base";
import { API } from "@patina/contract";
import type { Bucket, BucketRow } from "@patina/database";
import type { AgentDriver } from "../agent-driver.js";
import type { Maintenance } from "./maintenance.js";

/** Reading a bucket scans a whole table. */
const BUCKET_TIMEOUT_MS = 60_000;
/** Concurrent writes may change a bucket's digest while it is recomputed. */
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
    return this.#driver.store.quarantined(...page);
  }

  async retryQuarantined(): ReturnType<IntegrityPort["retryQuarantined"]> {
    return this.#driver.retryQuarantined();
  }

  discardQuarantined(...change: Parameters<IntegrityPort["discardQuarantined"]>): boolean {
    return this.#driver.discardQuarantined(...change);
  }

  /** Runs once at a time: it reads the whole file, and the write-ahead log cannot start over meanwhile. */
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
    return documentOf(await this.#maintenance.readBucket(table, bucket));
  }

  async repair(table: string, bucket: number): Promise<RepairReport> {
    this.#driver.store.bucketDigests(table); // Throws `table-unknown`, for which the peers would get the blame.
    const { from, rows: theirs } = await this.#fetch(table, bucket);
    const mine = await this.#maintenance.readBucket(table, bucket);
    const { rows, unresolved } = this.#driver.repair(table, mine.rows, theirs);
    const sound = unresolved === 0 && (await this.#settleDigest(table, bucket));
    return { repaired: rows.length, unresolved, from, sound };
  }

  /** All rows are correct by now. If the stored digest still differs, the digest itself is replaced. */
  async #settleDigest(table: string, bucket: number): Promise<boolean> {
    for (let tries = 0; tries < REBASES_MAX; tries++) {
      const after = await this.#maintenance.readBucket(table, bucket);
      if (after.expected === after.found) return true;
      if (this.#driver.store.repairs.rebase(table, bucket, after)) return true;
    }
    return false;
  }

  /** The bucket from the first peer that answers. */
  async #fetch(table: string, bucket: number): Promise<{ from: string; rows: BucketRow[] }> {
    const tried: string[] = [];
    for (const { state, meta, nodeId } of this.#driver.members()) {
      if (state !== "alive") continue;
      try {
        const client = new PatinaClient(meta.api, { timeoutMs: BUCKET_TIMEOUT_MS });
        return { from: nodeId, rows: rowsOf(await client.call(API.getBucket, { path: { table, bucket } })) };
      } catch (thrown) {
        tried.push(`${meta.api}: ${messageOf(thrown)}`);
      }
    }
    throw new AppError("region-unreachable", ["no other agent could repair it", ...tried].join("\n  "), {
      hint: "A repair needs another agent of the cluster. If none is left, restore a checkpoint.",
    });
  }
}

function documentOf({ rows }: Bucket): BucketDocument {
  return {
    rows: rows.map(({ key, state, stamp, isSound }) => ({
      key: Buffer.from(key).toString("base64"),
      state: Buffer.from(state).toString("base64"),
      stamp: stamp === undefined ? null : { ...stamp, hlc: String(stamp.hlc) },
      is_sound: isSound,
    })),
  };
}

function rowsOf({ rows }: BucketDocument): BucketRow[] {
  return rows.map(({ key, state, stamp, is_sound: isSound }) => ({
    key: Buffer.from(key, "base64"),
    state: Buffer.from(state, "base64"),
    stamp: stamp === null ? undefined : { ...stamp, hlc: BigInt(stamp.hlc) },
    isSound,
  }));
}
