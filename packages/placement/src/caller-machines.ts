/**
 * A client that looks up an app can ask for machines with certain tags, and can refuse data that is older than its
 * `max_age`. This file applies both options to one region's machines. Their health has already been evaluated, and
 * `isUsed` marks those that may get traffic.
 */
import type { Candidate } from "./candidates.js";
import type { EndpointSelection } from "./caller-question.js";

export function selectMachines(
  region: string,
  machines: readonly Candidate[],
  { tags = [], tooOld }: EndpointSelection,
): readonly Candidate[] {
  const tagged = tags.length === 0 ? machines : machines.filter((it) => hasAllTags(it, tags));
  // `tooOld` names the data that exceeds `max_age`. An entry without `workers` covers the whole region.
  const outdated = tooOld?.find((it) => it.region === region);
  if (outdated === undefined) return tagged;
  const isOutdated = ({ worker = "" }: Candidate): boolean => outdated.workers?.includes(worker) ?? true;
  // Such a machine gets no traffic, but is kept, because it still counts towards its region's capacity.
  return tagged.map((it) => (isOutdated(it) ? { ...it, isUsed: false, isTooOld: true } : it));
}

function hasAllTags({ endpoint }: Candidate, lowerCaseTags: readonly string[]): boolean {
  return lowerCaseTags.every((wanted) => endpoint.tags?.some((tag) => tag.toLowerCase() === wanted) === true);
}
