/**
 * Checks an S3 bucket's lifecycle rules for `patina checkpoint doctor`. A rule that deletes or archives objects too
 * early can destroy the newest checkpoint. On the other hand, a versioned bucket needs a rule that deletes old
 * versions, or it grows without limit.
 */
import type { LifecycleRule } from "@aws-sdk/client-s3";
import { advice, bad, good, type Probe } from "./examination.ts";

/**
 * The shortest safe expiry. In a running region, every object that the newest checkpoint needs is younger than this.
 */
const EXPIRY_DAYS_MIN = 7;
/** The folders that a restore needs: the checkpoints, and the records of the store's key. */
const FOLDERS = ["v1/", "sealing/"];
/** Objects in these storage classes cannot be read immediately. */
const ARCHIVES = new Set(["GLACIER", "DEEP_ARCHIVE"]);

/**
 * Reports the rule that deletes or archives checkpoints soonest. `prefix` is the store's prefix in the bucket, which is
 * empty or ends in a slash.
 */
export function judgeExpiry(rules: readonly LifecycleRule[], prefix: string): Omit<Probe, "question"> {
  const [soonest] = rules
    .filter((rule) => affectsCheckpoints(rule, prefix))
    .flatMap(destructiveActions)
    .sort((a, b) => a.days - b.days);
  if (soonest === undefined) return good("no lifecycle rule deletes or archives checkpoints");
  const { days, what } = soonest;
  if (days < EXPIRY_DAYS_MIN)
    return bad(
      `${what}, which can destroy the newest checkpoint: exclude the prefix, or allow ${EXPIRY_DAYS_MIN} days or more`,
    );
  return advice(
    `${what}: a running region keeps its newest checkpoint but loses older ones, and a stopped region loses all of them`,
  );
}

/**
 * Checks that a rule deletes old object versions for all clusters. In a versioned bucket, pruning only hides objects.
 */
export function judgeOldVersions(rules: readonly LifecycleRule[], prefix: string): Omit<Probe, "question"> {
  const [days] = rules
    .filter((rule) => coversAll(rule, prefix))
    // Patina writes each key only once, so a rule that keeps the newest few versions never deletes anything.
    .filter((rule) => !rule.NoncurrentVersionExpiration?.NewerNoncurrentVersions)
    .flatMap((rule) => rule.NoncurrentVersionExpiration?.NoncurrentDays ?? [])
    .sort((a, b) => a - b);
  return days === undefined
    ? advice(
        "they never expire, so pruning frees no space: add a lifecycle rule with NoncurrentVersionExpiration for the whole prefix, such as after 30 days",
      )
    : good(`a lifecycle rule deletes them after ${days} days`);
}

/** Whether the rule's prefix covers all or part of a folder that a restore needs. */
function affectsCheckpoints(rule: LifecycleRule, storePrefix: string): boolean {
  const prefix = prefixOf(rule);
  return (
    prefix !== undefined &&
    FOLDERS.some((folder) => (storePrefix + folder).startsWith(prefix) || prefix.startsWith(storePrefix + folder))
  );
}

/** Whether the rule applies to the objects of every cluster, whatever their size. */
function coversAll(rule: LifecycleRule, storePrefix: string): boolean {
  const prefix = prefixOf(rule);
  // S3 nests a filter's conditions under `And` if there are several.
  const sizes = rule.Filter?.And ?? rule.Filter;
  if (sizes?.ObjectSizeGreaterThan || sizes?.ObjectSizeLessThan) return false;
  return prefix !== undefined && `${storePrefix}v1/`.startsWith(prefix);
}

/**
 * Returns the prefix that a rule applies to, or undefined if the rule is disabled or needs a tag. Patina sets no tags.
 */
function prefixOf({ Status, Filter, Prefix }: LifecycleRule): string | undefined {
  const needsTag = Filter?.Tag !== undefined || (Filter?.And?.Tags?.length ?? 0) > 0;
  if (Status !== "Enabled" || needsTag) return undefined;
  return Filter?.Prefix ?? Filter?.And?.Prefix ?? Prefix ?? "";
}

/** Lists the rule's actions that make objects unreadable, each with the age in days at which it does so. */
function destructiveActions({
  ID = "without a name",
  Expiration,
  Transitions = [],
}: LifecycleRule): { days: number; what: string }[] {
  const archiving = Transitions.filter(({ StorageClass = "" }) => ARCHIVES.has(StorageClass));
  const actions = [{ verb: "deletes", when: Expiration }, ...archiving.map((when) => ({ verb: "archives", when }))];
  return actions.flatMap(({ verb, when }) => {
    // Once its date has passed, a rule applies to every object, however new.
    if (when?.Date !== undefined)
      return [{ days: 0, what: `rule ${ID} ${verb} all objects from ${when.Date.toISOString().slice(0, 10)} on` }];
    if (when?.Days === undefined) return [];
    return [{ days: when.Days, what: `rule ${ID} ${verb} objects after ${when.Days} days` }];
  });
}
