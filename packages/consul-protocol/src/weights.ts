/**
 * Reads a service's weight, which sets its share of its region's traffic, from a service definition. For example,
 * `"weight": 5` and Consul's `"Weights": {"Passing": 5}` are both stored as the tag `patina.weight=5`, which users can
 * also write directly. The default weight, `WEIGHTS.usual`, is 1. Earlier releases ignored weights, so an invalid one
 * only produces a warning, and never gets the service rejected.
 */
import { WEIGHT_TAG, WEIGHTS } from "@patina/endpoints";
import { isRecord, normalizeFields } from "./fields.js";

export const WEIGHT_ADVICE = `write a number from ${WEIGHTS.min} to ${WEIGHTS.max}. To take all traffic from a machine, stop it`;

export interface ResolvedWeight {
  /** The service's tags, including at most one tag for the weight. */
  readonly tags: string[];
  /** Consul's `Weights.Warning`, unless it is the default. It has no effect, and is only echoed in responses. */
  readonly warningWeight: number | undefined;
  /** Warnings about values that were ignored. */
  readonly unfollowed: string[];
}

/** Returns undefined for an invalid weight. Strings are accepted, because labels and annotations are always text. */
export function readWeight(value: unknown): number | undefined {
  const weight = typeof value === "number" || typeof value === "string" ? Number(value) : NaN;
  return weight >= WEIGHTS.min && weight <= WEIGHTS.max ? weight : undefined;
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
    { name: '"weight"', value: weightField },
    { name: '"weights.passing"', value: passing },
    { name: `the tag ${WEIGHT_TAG}`, value: tag },
  ];
  let weight: number | undefined;
  for (const { name, value } of sourcesByPrecedence) {
    if (value === undefined) continue;
    const parsedWeight = readWeight(value);
    if (parsedWeight === undefined) unfollowed.push(`${name} is ignored: ${WEIGHT_ADVICE}`);
    else if (weight === undefined) weight = parsedWeight;
    else if (parsedWeight !== weight) unfollowed.push(`${name} is ignored: the weight is ${weight}`);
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
