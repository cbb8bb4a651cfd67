/** The summary of the proof runner's record, which is the only generated part of the page of evidence. */
import { assert, must } from "@patina/base";
import {
  entriesOf,
  librariesHash,
  loadPlantedBugs,
  OUTCOMES,
  readResults,
  type Result,
  type Results,
  testFilesIn,
} from "@patina/proofs";
import { CHECKOUT } from "@patina/testkit";
import { code, table } from "./markdown.ts";

const START = "<!-- `npm run reference` writes the rest of this section. -->";
const END = "<!-- The generated text ends here. -->";
const OUTCOME_HEADS = OUTCOMES.map((outcome) => outcome.charAt(0).toUpperCase() + outcome.slice(1));

export function withSummary(page: string, summary: string): string {
  const [start, end] = [page.indexOf(START), page.indexOf(END)];
  assert(start >= 0 && end > start, `evidence.md needs the line ${START}, and later the line ${END}`);
  return `${page.slice(0, start)}${START}\n\n${summary}\n\n${page.slice(end)}`;
}

export async function recordSummary(): Promise<string> {
  const entries = entriesOf(testFilesIn(CHECKOUT), await loadPlantedBugs(CHECKOUT));
  const namesByKind = {
    Proofs: entries.filter(({ bug }) => bug === undefined).map(({ name }) => name),
    "Planted bugs": entries.filter(({ bug }) => bug !== undefined).map(({ name }) => name),
  };
  return summaryOf(namesByKind, readResults(CHECKOUT), librariesHash(CHECKOUT));
}

/** Counts the entries that exist. The record lacks those that have never run, and also holds baselines and old names. */
export function summaryOf(
  namesByKind: Readonly<Record<string, readonly string[]>>,
  record: Results,
  libraries: string,
): string {
  const resultsOf = (names: readonly string[]): Result[] => names.flatMap((name) => record.get(name) ?? []);
  const all = Object.values(namesByKind).flat();
  const results = resultsOf(all).toSorted((a, b) => Date.parse(b.at) - Date.parse(a.at));
  const [newest] = results;
  if (newest === undefined) return `**None of the ${all.length} entries has a recorded result.**`;

  const unpassed = results.filter(({ outcome }) => outcome !== "passed");
  const kinds = Object.entries(namesByKind).map(([kind, names]) => {
    const recorded = resultsOf(names);
    return [kind, ...countsOf(recorded), String(names.length - recorded.length)];
  });
  return [
    `As of ${newest.at.slice(0, 16).replace("T", " ")} UTC, ` +
      `**${results.length - unpassed.length} of ${all.length} entries had passed their latest run.**`,
    librariesOf(results, libraries),
    table(["Entries", ...OUTCOME_HEADS, "No result"], kinds),
    ...nodesOf(results),
    ...listOf(unpassed),
    commitsOf(results),
  ].join("\n\n");
}

function librariesOf(results: readonly Result[], libraries: string): string {
  const passed = results.filter(({ outcome }) => outcome === "passed");
  const matching = passed.filter((result) => result.libraries === libraries).length;
  const others = matching === passed.length ? "" : " The others ran with different libraries, or did not record them.";
  return `**${matching} of those passes match this release's libraries,** whose hash is ${code(libraries)}.${others}`;
}

/** `results` begin with the newest. */
function commitsOf(results: readonly Result[]): string {
  const commits = new Set(results.map(({ commit }) => commit));
  const dirty = results.filter(({ commit }) => commit.endsWith("-dirty")).length;
  const oldest = must(results.at(-1), "a result");
  const span =
    commits.size === 1
      ? `all ran on ${code(oldest.commit)}`
      : `they come from ${commits.size} commits, the oldest result from ${code(oldest.commit)} on ${oldest.at.slice(0, 10)}`;
  const uncommitted = dirty === 0 ? "" : `, and ${dirty} of them ran with uncommitted changes`;
  return `Each result applies only to the commit on which it ran: ${span}${uncommitted}.`;
}

function countsOf(results: readonly Result[]): string[] {
  return OUTCOMES.map((outcome) => String(results.filter((result) => result.outcome === outcome).length));
}

function nodesOf(results: readonly Result[]): string[] {
  const versions = results.flatMap(({ outcome, node }) => (outcome === "passed" && node !== undefined ? node : []));
  const counts = [...new Set(versions)].map(
    (version) => `${versions.filter((it) => it === version).length} on Node.js ${version}`,
  );
  return counts.length === 0 ? [] : [`Of the entries that passed, ${counts.join(" and ").replace(" on", " ran on")}.`];
}

function listOf(unpassed: readonly Result[]): string[] {
  if (unpassed.length === 0) return [];
  const rows = unpassed.map(({ name, outcome, detail = "No reason was recorded." }) => [
    name,
    outcome,
    detail.replace(/^\S+\.test\.ts > (.*)/, "The test “$1” failed."),
  ]);
  return ["These entries were tried, and did not pass:", table(["Entry", "Outcome", "Reason"], rows)];
}
