/**
 * Reads the `tags`, `weight` and `meta` columns of a machine's row. Any client may write these columns, so the
 * functions tolerate unexpected values: one malformed row must not fail a whole endpoint list.
 */

/** One machine as its region stores it. */
export type MachineRow = Readonly<Record<string, unknown>>;

/**
 * The prefix of the tag that holds the weight if the table has no `weight` column. Agents of every release forward
 * tags.
 */
export const WEIGHT_TAG = "patina.weight=";
export const WEIGHTS = { usual: 1, min: 0.001, max: 65_535 } as const;
/**
 * Tags a machine that is meant to serve, but was stopped for a failed check. The tag is written together with the
 * state, so each failure changes one row, however many machines are failing.
 */
export const FAILING_TAG = "patina.failing";

/** The key in `meta` under which a registrar says why a machine is not started, as in `failing: HEALTHCHECK fails`. */
export const STATUS_KEY = "patina_status";
export const STATUS_PATTERN = /^(starting|failing|stopped): (.+)$/s;

/** Whether Patina uses the tag internally, and hides it from lists of tags. */
export function isReservedTag(tag: string): boolean {
  return tag.startsWith(WEIGHT_TAG) || tag === FAILING_TAG;
}

/** The machine's tags, without the reserved ones. */
export function tagsOf(row: MachineRow): string[] {
  return allTagsOf(row).filter((tag) => !isReservedTag(tag));
}

export function hasFailingTag(row: MachineRow): boolean {
  const { tags } = row;
  // The search in the raw text saves parsing the tags of most rows.
  return typeof tags === "string" && tags.includes(FAILING_TAG) && allTagsOf(row).includes(FAILING_TAG);
}

/**
 * Reads the weight from the `weight` column, or else from the weight tag. Anything but a positive number is ignored,
 * because only a drain may take all traffic away, and Envoy rejects a weight of 0.
 */
export function weightOf(row: MachineRow): number {
  const weight = storedWeights(row).find((it) => it > 0) ?? WEIGHTS.usual;
  return Math.min(WEIGHTS.max, Math.max(WEIGHTS.min, weight));
}

/** Whether the row has the default weight although it stores a weight of zero or less. */
export function hasIgnoredZeroWeight(row: MachineRow): boolean {
  const weights = storedWeights(row);
  return weights.some((it) => it <= 0) && !weights.some((it) => it > 0);
}

function storedWeights(row: MachineRow): [column: number, tag: number] {
  const { tags } = row;
  const isTagged = typeof tags === "string" && tags.includes(WEIGHT_TAG);
  const tag = isTagged ? allTagsOf(row).findLast((it) => it.startsWith(WEIGHT_TAG)) : undefined;
  return [numberIn(row["weight"] ?? row["Weight"] ?? row["WEIGHT"]), numberIn(tag?.slice(WEIGHT_TAG.length))];
}

function numberIn(value: unknown): number {
  return value !== "" && ["number", "bigint", "string"].includes(typeof value) ? Number(value) : NaN;
}

/** Parses the `tags` column, which is a JSON array or a comma-separated list. */
function allTagsOf({ tags }: MachineRow): string[] {
  if (typeof tags !== "string") return [];
  const list = jsonIn(tags, "[");
  if (Array.isArray(list)) return list.filter(isScalar).map(String);
  return tags
    .split(",")
    .map((tag) => tag.trim())
    .filter((tag) => tag !== "");
}

/**
 * The machine's metadata, without the status that a registrar has added. As a label in Prometheus, that status would
 * start a new time series with every failure.
 */
export function metaOf(row: MachineRow): Record<string, string> {
  const meta = wholeMetaOf(row);
  if (!STATUS_PATTERN.test(meta[STATUS_KEY] ?? "")) return meta;
  const { [STATUS_KEY]: _status, ...others } = meta;
  return others;
}

/** Parses the `meta` column, which is a JSON object. Only scalar values are kept. */
export function wholeMetaOf({ meta }: MachineRow): Record<string, string> {
  return scalarsOf(typeof meta === "string" ? (jsonIn(meta, "{") ?? {}) : {});
}

export function scalarsOf(object: object): Record<string, string> {
  return Object.fromEntries(
    Object.entries(object).flatMap(([key, value]) => (isScalar(value) ? [[key, String(value)]] : [])),
  );
}

function isScalar(value: unknown): value is string | number | boolean {
  return typeof value === "string" || typeof value === "number" || typeof value === "boolean";
}

function jsonIn(text: string, opening: "[" | "{"): object | undefined {
  try {
    return text.trimStart().startsWith(opening) ? (JSON.parse(text) as object) : undefined;
  } catch {
    return undefined; // The text only looks like JSON.
  }
}

/** Whether the row has all these tags, which are in lower case. */
export function hasTags(row: MachineRow, wanted: readonly string[]): boolean {
  return wanted.every((it) => tagsOf(row).some((tag) => tag.toLowerCase() === it));
}
