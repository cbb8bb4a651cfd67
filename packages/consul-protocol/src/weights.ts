/**
 * Reads a service's weight, which sets its share of its region's traffic, from a service definition. For example,
 * `"weight": 5` and Consul's `"Weights": {"Passing": 5}` are both stored as the tag `patina.weight=5`, which users can
 * also write directly. The default weight, `WEIGHTS.usual`, is 1. Earlier releases ignored weights, so an invalid one
 * only produces a warning, and never gets the service rejected.
 */
import { WEIGHT_TAG, WEIGHTS } from "@patina/endpoints";
import { isRecord, normalizeFields } from "./fields.ts";

const NO_TRAFFIC_ADVICE = "To take all traffic from a machine, stop it";

export interface ResolvedWeight {
  /** The service's tags, including at most one tag for the weight. */
  readonly tags: string[];
  /** Consul's `Weights.Warning`, unless it is the default. It has no effect, and is only echoed in responses. */
  readonly warningWeight: number | undefined;
  /** Warnings about values that were ignored or adjusted. */
  readonly unfollowed: string[];
}

export interface ParsedWeight {
  /** Undefined if the value is missing or invalid. */
  readonly weight?: number;
  /** Says why the value is not used as written. It is worded to follow the name of the setting. */
  readonly warning?: string;
}

const INVALID: ParsedWeight = {
  warning: `is ignored: write a number from ${WEIGHTS.min} to ${WEIGHTS.max}. ${NO_TRAFFIC_ADVICE}`,
};

/**
 * Reads one of Patina's own weight settings. A number that is too small, such as 0, becomes the smallest weight,
 * because ignoring it would raise a canary's traffic to that of the default weight.
 */
export function readWeight(value: unknown): ParsedWeight {
  if (value === undefined) return {};
  const weight = numberIn(value);
  if (weight < WEIGHTS.min) {
    const warning = `is ${weight}, so the smallest weight, ${WEIGHTS.min}, is used. ${NO_TRAFFIC_ADVICE}`;
    return { weight: WEIGHTS.min, warning };
  }
  return weight <= WEIGHTS.max ? { weight } : INVALID;
}

/** Labels and annotations are always text. An unset variable leaves them blank, which must not count as 0. */
function numberIn(value: unknown): number {
  return typeof value === "number" || (typeof value === "string" && value.trim() !== "") ? Number(value) : NaN;
}

/** The default weight gets no tag, so that such a row stays exactly as earlier releases wrote it. */
export function weightTags(weight: number | undefined): string[] {
  return weight === undefined || weight === WEIGHTS.usual ? [] : [`${WEIGHT_TAG}${weight}`];
}

/** Uses the first valid one of these: Patina's field `weight`, Consul's `Weights.Passing`, and the last weight tag. */
export function resolveWeight(tags: readonly string[], weightField: unknown, weights: unknown): ResolvedWeight {
  const { passing, warning, unfollowed } = consulWeights(weights);
  const tag = tags.findLast((it) => it.startsWith(WEIGHT_TAG))?.slice(WEIGHT_TAG.length);
  const sourcesByPrecedence = [
    { name: '"weight"', parsed: readWeight(weightField) },
    // In Consul's field, a zero often means "not set".
    { name: '"weights.passing"', parsed: numberIn(passing) <= 0 ? INVALID : readWeight(passing) },
    { name: `the tag ${WEIGHT_TAG}`, parsed: readWeight(tag) },
  ];
  let weight: number | undefined;
  for (const { name, parsed } of sourcesByPrecedence) {
    weight ??= parsed.weight;
    const isOverridden = parsed.weight !== undefined && parsed.weight !== weight;
    if (isOverridden) unfollowed.push(`${name} is ignored: the weight is ${weight}`);
    else if (parsed.warning !== undefined) unfollowed.push(`${name} ${parsed.warning}`);
  }
  const hasWarningWeight =
    typeof warning === "number" && Number.isInteger(warning) && warning >= 0 && warning !== WEIGHTS.usual;
  const otherTags = tags.filter((it) => !it.startsWith(WEIGHT_TAG));
  return {
    tags: [...otherTags, ...weightTags(weight)],
    warningWeight: hasWarningWeight ? warning : undefined,
    unfollowed,
  };
}

/** Reads Consul's `Weights`, such as `{"Passing": 10, "Warning": 1}`, which gives a weight for each check status. */
function consulWeights(weights: unknown): { passing?: unknown; warning?: unknown; unfollowed: string[] } {
  // A block in an HCL file is parsed as a list.
  const fields = normalizeFields(Array.isArray(weights) ? weights.at(-1) : weights);
  if (fields === undefined) return { unfollowed: [] };
  if (!isRecord(fields)) return { unfollowed: ['"weights" is ignored: it must be an object with "passing"'] };
  const { passing, warning, ...others } = fields;
  const unfollowed = Object.keys(others).length > 0 ? ['"weights" has fields other than "passing" and "warning"'] : [];
  // Go and .NET send zeros for weights that nobody has set.
  if (passing === 0 && (warning ?? 0) === 0) return { unfollowed };
  // Ignoring the warning weight is worth reporting only if it was set on purpose, and differs from the passing weight.
  const isWarningUnset = warning === undefined || warning === 0 || warning === WEIGHTS.usual;
  if (!isWarningUnset && !Object.is(warning, passing))
    unfollowed.push('"weights.warning" is ignored: a machine keeps its weight while a check warns');
  // Other clients send 1 for an unset weight, and that must not override a weight tag.
  return { passing: passing === WEIGHTS.usual ? undefined : passing, warning, unfollowed };
}
