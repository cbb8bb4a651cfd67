/**
 * Tests whether an object store is suitable for checkpoints, for `patina checkpoint doctor`. The tests compare the
 * store's clock with this host's, and then write, read, list and delete real objects. They work in a separate folder,
 * which is deleted afterwards. The store gets one of three levels:
 *
 * - `create-only`: no test fails, and the store never overwrites an object.
 * - `rendezvous-only`: the URL turns conditional writes off (`create_only=0`), so two writers of one key may overwrite
 *   each other. Agents avoid that by using different keys, but restores must run one at a time.
 * - `unusable`: a test has failed.
 */
import { AppError } from "@patina/base";
import { BY_CLUSTER, enclosingUrl } from "../layout/by-cluster.ts";
import { outOfReachError } from "../layout/find-layout.ts";
import { hasCheckpoints } from "../manifest/whole-store.ts";
import type { ObjectStore } from "../object-store.ts";
import { S3ObjectStore } from "../s3/s3-object-store.ts";
import { isLocked } from "../store-failure.ts";
import { examineBucket } from "./examine-bucket.ts";
import { advice, bad, type Examination, good, type StoreUsability, type Probe, probe } from "./examination.ts";
import { probeSharing } from "./sharing.ts";

/**
 * The largest acceptable clock difference. A larger one distorts the ages of objects that await deletion, and of those
 * with which agents reserve a job, such as taking the next checkpoint.
 * S3 itself rejects requests once the difference reaches 15 minutes.
 */
const SKEW_MS_MAX = 60_000;
const CONCURRENT_WRITERS = 8;
const PROBE_BYTES = 64 * 1024;

export interface ExamineStore {
  readonly wallMs: () => number;
  /** The name of the test folder. It consists of letters and digits, and must be unique to this run. */
  readonly nonce: string;
  /** The clusters that are configured to use the store, if the fleet is known. */
  readonly clusters?: readonly string[];
}

/** Runs the tests ("probes"), and returns the store's errors as results. Throws if it cannot read the store's time. */
export async function examineStore(
  objects: ObjectStore,
  { wallMs, nonce, clusters = [] }: ExamineStore,
): Promise<Examination> {
  const folder = `doctor/${nonce}/`;
  const probes = [await probeClock(objects, wallMs)];
  try {
    const createOnlyResult = await probeCreateOnly(objects, `${folder}race`);
    probes.push(createOnlyResult.probe);
    if (createOnlyResult.level !== "unusable") probes.push(...(await probeBasicOperations(objects, folder)));
    if (objects instanceof S3ObjectStore) probes.push(...(await examineBucket(objects, `${folder}md5`)));
    if (clusters.length === 0) probes.push(...(await probeClusterStores(objects)));
    probes.push(await probeSharing(objects, clusters));
    const isBad = probes.some(({ verdict }) => verdict === "bad");
    return { store: objects.url, level: isBad ? "unusable" : createOnlyResult.level, probes };
  } finally {
    await removeAll(objects, folder);
  }
}

async function probeClock(objects: ObjectStore, wallMs: () => number): Promise<Probe> {
  const skewMs = wallMs() - (await objects.now());
  const found = `this host is ${(Math.abs(skewMs) / 1000).toFixed(1)} s ${skewMs < 0 ? "behind" : "ahead"}`;
  return { question: "clock", ...(Math.abs(skewMs) <= SKEW_MS_MAX ? good(found) : bad(found)) };
}

/**
 * Lets several writers create the same key at once. Exactly one must succeed, and the store must keep that writer's
 * bytes.
 */
async function probeCreateOnly(objects: ObjectStore, key: string): Promise<{ probe: Probe; level: StoreUsability }> {
  const question = "create-only writes";
  try {
    const payloads = Array.from({ length: CONCURRENT_WRITERS }, (_, i) => Buffer.from(`writer ${i}`));
    const answers = await Promise.all(payloads.map((bytes) => objects.putIfAbsent(key, bytes)));
    const winners = payloads.filter((_, i) => answers[i] === "created");
    const storedBytes = Buffer.from((await objects.get(key)) ?? []);
    const hasOneWinner = winners.length === 1;
    const hasWinnersBytes = winners[0]?.equals(storedBytes) === true;
    if (hasOneWinner && !hasWinnersBytes) {
      return { level: "unusable", probe: { question, ...bad("the store acknowledged one write, but kept another") } };
    }
    // Without conditional writes, several winners are expected, and do not make the store unusable.
    if (objects instanceof S3ObjectStore && !objects.place.isCreateOnly) {
      const found =
        "switched off by create_only=0: agents can share the store, but two simultaneous restores may both report success";
      return { level: "rendezvous-only", probe: { question, ...advice(found) } };
    }
    const found = `${winners.length} of ${CONCURRENT_WRITERS} concurrent writers created the same object`;
    return {
      level: hasOneWinner ? "create-only" : "unusable",
      probe: { question, ...(hasOneWinner ? good(found) : bad(found)) },
    };
  } catch (error) {
    if (!(error instanceof AppError)) throw error;
    return { level: "unusable", probe: { question, ...bad(`${error.message}. ${error.hint ?? ""}`) } };
  }
}

async function probeBasicOperations(objects: ObjectStore, folder: string): Promise<Probe[]> {
  const key = `${folder}object`;
  const bytes = Buffer.alloc(PROBE_BYTES, folder);
  return [
    await probe("read after write", async () => {
      await objects.putIfAbsent(key, bytes);
      const got = await objects.get(key);
      return got !== undefined && bytes.equals(got)
        ? good(`${PROBE_BYTES} bytes came back`)
        : bad("other bytes came back");
    }),
    await probe("list after write", async () => {
      const found = (await objects.list(folder)).find((object) => object.key === key);
      return found?.bytes === bytes.length
        ? good("the object is listed")
        : bad("the object is not listed, or is listed with the wrong size");
    }),
    await probe("what is absent", async () => {
      const got = [await objects.get(`${folder}absent`), await objects.head(`${folder}absent`)];
      return got.every((each) => each === undefined) ? good("is reported as absent") : bad("is reported as present");
    }),
    await probe("delete", () => probeDelete(objects, key)),
  ];
}

/** A denied deletion is only advice, because an operator may deliberately leave pruning to other credentials. */
async function probeDelete(objects: ObjectStore, key: string): Promise<Omit<Probe, "question">> {
  try {
    await objects.delete(key);
  } catch (error) {
    if (isLocked(error))
      return advice(
        "a lock rule protects new objects: pruning waits for each lock to expire, and the folder doctor/ stays",
      );
    if (!(error instanceof AppError) || error.code !== "object-store-access-denied") throw error;
    return advice("not allowed: use other credentials to prune checkpoints and to delete the folder doctor/");
  }
  if ((await objects.get(key)) !== undefined) return bad("a deleted object is still there");
  return (await objects.putIfAbsent(key, Buffer.from("again"))) === "created"
    ? good("a deleted object is gone, and can be created again")
    : bad("a deleted object cannot be created again, as in a bucket of Ceph whose versioning is suspended");
}

/** Reports a policy under which a new fleet could not use this URL. It is only advice, because one cluster can. */
async function probeClusterStores(objects: ObjectStore): Promise<Probe[]> {
  if (enclosingUrl(objects.url) !== undefined || (await hasCheckpoints(objects).catch(() => true))) return [];
  try {
    await objects.list(`${BY_CLUSTER}/`, { most: 1 });
    return [];
  } catch (error) {
    if (!(error instanceof AppError)) throw error;
    const { message, hint = "" } = error.code === "object-store-access-denied" ? outOfReachError(objects.url) : error;
    return [{ question: "a store for each cluster", ...advice(`${message}. ${hint}`) }];
  }
}

async function removeAll(objects: ObjectStore, folder: string): Promise<void> {
  try {
    for (const { key } of await objects.list(folder)) await objects.delete(key);
  } catch (error) {
    // Either the store is unusable, or these credentials may not delete. In both cases a probe has already reported it.
    if (!(error instanceof AppError)) throw error;
  }
}
