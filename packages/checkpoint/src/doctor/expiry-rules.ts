/** Judges what a bucket's lifecycle rules do to checkpoints. */
import type { LifecycleRule } from "@aws-sdk/client-s3";
import { advice, bad, good, type Probe } from "./examination.js";

/** A running region replaces everything that its newest checkpoint needs sooner than this. */
const EXPIRY_DAYS_MIN = 7;
const FOLDERS = ["v1/", "sealing/"];
/** Objects of these classes cannot be read at once. */
const ARCHIVES = new Set(["GLACIER", "DEEP_ARCHIVE"]);

/** `prefix` is the store's own: empty, or ending in a slash. */
export function judgeExpiry(rules: readonly LifecycleRule[], prefix: string): Omit<Probe, "question"> {
  const [soonest] = rules
    .filter((rule) => applies(rule, prefix))
    .flatMap(lossesOf)
    .sort((a, b) => a.days - b.days);
  if (soonest === undefined) return good("no lifecycle rule deletes or archives checkpoints");
  const { days, what } = soonest;
  if (days < EXPIRY_DAYS_MIN)
    return bad(
      `${what}, and can take the newest checkpoint: exclude the prefix, or allow ${EXPIRY_DAYS_MIN} days or more`,
    );
  return advice(
    `${what}: a running region keeps its newest checkpoint, but older ones go, and a stopped region loses all`,
  );
}

/** In a bucket with versions, pruning only hides objects. A rule has to delete them, for all clusters. */
export function judgeOldVersions(rules: readonly LifecycleRule[], prefix: string): Omit<Probe, "question"> {
  const [days] = rules
    .filter((rule) => coversAll(rule, prefix))
    // A key has one version, so a rule that spares the newest ones deletes nothing.
    .flatMap(({ NoncurrentVersionExpiration: it }) => (it?.NewerNoncurrentVersions ? [] : (it?.NoncurrentDays ?? [])))
    .sort((a, b) => a - b);
  return days === undefined
    ? advice(
        "they never expire, so pruning frees no space: add a lifecycle rule with NoncurrentVersionExpiration for the whole prefix, such as after 30 days",
      )
    : good(`a lifecycle rule deletes them after ${days} days`);
}

function applies(rule: LifecycleRule, own: string): boolean {
  const prefix = prefixOf(rule);
  return (
    prefix !== undefined &&
    FOLDERS.some((folder) => (own + folder).startsWith(prefix) || prefix.startsWith(own + folder))
  );
}

function coversAll(rule: LifecycleRule, own: string): boolean {
  const [prefix, sizes] = [prefixOf(rule), rule.Filter?.And ?? rule.Filter];
  return (
    prefix !== undefined &&
    `${own}v1/`.startsWith(prefix) &&
    !sizes?.ObjectSizeGreaterThan &&
    !sizes?.ObjectSizeLessThan
  );
}

/** Undefined for a rule that never applies. Patina sets no tags, so that includes rules for tagged objects. */
function prefixOf({ Status, Filter, Prefix }: LifecycleRule): string | undefined {
  if (Status !== "Enabled" || Filter?.Tag !== undefined || (Filter?.And?.Tags?.length ?? 0) > 0) return undefined;
  return Filter?.Prefix ?? Filter?.And?.Prefix ?? Prefix ?? "";
}

function lossesOf({
  ID = "without a name",
  Expiration,
  Transitions = [],
}: LifecycleRule): { days: number; what: string }[] {
  const archiving = Transitions.filter(({ StorageClass = "" }) => ARCHIVES.has(StorageClass));
  return [["deletes", Expiration] as const, ...archiving.map((it) => ["archives", it] as const)].flatMap(
    ([verb, when]) => {
      // From its date on, a rule takes every object, however new.
      if (when?.Date !== undefined)
        return [{ days: 0, what: `rule ${ID} ${verb} all objects from ${when.Date.toISOString().slice(0, 10)} on` }];
      return when?.Days === undefined
        ? []
        : [{ days: when.Days, what: `rule ${ID} ${verb} objects after ${when.Days} days` }];
    },
  );
}
