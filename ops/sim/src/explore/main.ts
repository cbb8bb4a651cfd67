/**
 * `npm run explore`: tries every short history of a few real agents of one cluster, of regions and the global tier, or of moves.
 *
 *   SCOPE… [--seconds N]           explores each of these scopes for so long; without a name, lists them
 *   SCOPE… --random SEED           plays long random histories of these scopes on SQLite; for one cluster only
 *          [--histories N]         …and ends after so many of each scope
 *          [--in-memory]           …on the store in memory instead
 *   --replay "3 | write 0 a · …"   plays one history of a cluster on SQLite, step by step
 *   --replay "views | hide a · …"  plays one history between the tiers, after the first steps of that scope
 *   --replay "reused | move web fra · …"  plays one history of moves
 *
 * Exits with 1 if it found a problem, and with 2 for invalid arguments.
 */
import { parseArgs } from "node:util";
import { messageOf } from "@patina/base";
import { exploreCheckpoints } from "./checkpoints/explore-checkpoints.ts";
import { CHECKPOINT_SCOPES, historiesOf, isCheckpointScope } from "./checkpoints/model.ts";
import { exploredCluster } from "./explored-cluster.ts";
import { exploredMoves, replayMoves } from "./moves/explored-moves.ts";
import { isMoveScope, MOVE_SCOPES, type MoveScopeName } from "./moves/scopes.ts";
import { replay } from "./replay.ts";
import { isScope, type ScopeName, SCOPES } from "./scopes.ts";
import { explore, type Explored, type SearchOptions } from "./search.ts";
import { playRandomHistories } from "./random-histories.ts";
import { exploredTiers, replayTiers } from "./tiers/explored-tiers.ts";
import { isTierScope, TIER_SCOPES, type TierScopeName } from "./tiers/scopes.ts";

const USAGE = `usage: npm run explore -- SCOPE… [--seconds N] | --replay "MEMBERS or SCOPE | step · step · …"`;

type SearchedName = ScopeName | TierScopeName | MoveScopeName;
const SEARCHED = { ...SCOPES, ...TIER_SCOPES, ...MOVE_SCOPES };

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

function fail(reason: string): never {
  process.stderr.write(`${reason}\n${USAGE}\n`);
  process.exit(2);
}

function parseOrder() {
  const options = {
    seconds: { type: "string", default: "3600" },
    replay: { type: "string" },
    histories: { type: "string", default: "Infinity" },
    "in-memory": { type: "boolean", default: false },
    random: { type: "string" },
  } as const;
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (thrown) {
    return fail(messageOf(thrown));
  }
}

function playOne(history: string): boolean {
  try {
    const [scope = "", steps = ""] = history.split("|").map((part) => part.trim());
    const each = steps.split("·").map((step) => step.trim());
    const inTiers = isTierScope(scope) ? replayTiers(TIER_SCOPES[scope], each) : undefined;
    const { lines, problems } = inTiers ?? (isMoveScope(scope) ? replayMoves(each) : replay(history));
    say([...lines, ...(problems.length === 0 ? ["every check holds"] : problems)].join("\n"));
    return problems.length === 0;
  } catch (thrown) {
    if (thrown instanceof RangeError) fail(thrown.message);
    say(`thrown: ${messageOf(thrown)}`);
    return false;
  }
}

function exploreOne(name: SearchedName, seconds: number): boolean {
  const begunMs = performance.now();
  const secondsSince = (): number => (performance.now() - begunMs) / 1000;
  const options: SearchOptions = {
    isOver: () => secondsSince() > seconds,
    onDepth: (depth, states) =>
      process.stderr.write(`  ${depth} steps: ${states} states, ${secondsSince().toFixed(0)} s\n`),
    onFinding: ({ kind, history, problems }) => {
      say(`\n  ${kind}\n    ${replayOf(name, history)}\n    ${problems.join("\n    ")}`);
    },
  };
  say(`${name}: ${SEARCHED[name].about}`);
  const explored = search(name, options);
  say(summaryOf(explored, secondsSince()));
  return explored.findings.length === 0;
}

function search(name: SearchedName, options: SearchOptions): Explored {
  if (isMoveScope(name)) return explore(exploredMoves(MOVE_SCOPES[name]), options);
  if (isTierScope(name)) return explore(exploredTiers(TIER_SCOPES[name]), options);
  return explore(exploredCluster(SCOPES[name]), options);
}

function playRandomly(name: ScopeName, seconds: number, seed: number): boolean {
  const untilMs = performance.now() + seconds * 1000;
  let isRight = true;
  const played = playRandomHistories(SCOPES[name], {
    seed,
    isInMemory: values["in-memory"],
    isOver: (count) => count >= Number(values.histories) || performance.now() > untilMs,
    onFinding: ({ kind, history, problems }) => {
      isRight = false;
      say(`\n  ${kind}\n    ${replayOf(name, history)}\n    ${problems.join("\n    ")}`);
    },
  });
  say(`${name}: ${played} histories by chance, ${isRight ? "nothing found" : "see above"}`);
  return isRight;
}

async function exploreStore(name: keyof typeof CHECKPOINT_SCOPES, seconds: number): Promise<boolean> {
  const untilMs = performance.now() + seconds * 1000;
  const scope = CHECKPOINT_SCOPES[name];
  say(`${name}: ${scope.about}`);
  const { isWhole, passed, problems } = await exploreCheckpoints(historiesOf(scope), () => performance.now() > untilMs);
  say(
    [`  ${isWhole ? "whole" : "out of time"}: ${passed} states passed; ${problems.length} problems`, ...problems].join(
      "\n  ",
    ),
  );
  return problems.length === 0;
}

/** The history for `--replay`. */
function replayOf(name: SearchedName, history: readonly string[]): string {
  return `${name} | ${history.join(" · ")}`;
}

function summaryOf({ isWhole, states, depth, findings, reached }: Explored, seconds: number): string {
  const found =
    findings.length === 0 ? "nothing found" : findings.map(({ kind, times }) => `${times} × ${kind}`).join("\n  ");
  const ways = [...reached].sort((a, b) => b[1] - a[1]).map(([what, times]) => `${what} ${times}`);
  return `  ${isWhole ? "whole" : "out of time"}: ${states} states, ${depth} steps, ${seconds.toFixed(0)} s; ${found}\n  states in which: ${ways.join(", ")}`;
}

const { values, positionals } = parseOrder();
const seconds = Number(values.seconds);
if (!(seconds > 0)) fail(`--seconds ${values.seconds} is no time`);
const names = positionals
  .filter((name) => !isCheckpointScope(name))
  .map((name) =>
    isScope(name) || isTierScope(name) || isMoveScope(name) ? name : fail(`there is no scope "${name}"`),
  );
if (values.replay !== undefined) process.exitCode = playOne(values.replay) ? 0 : 1;
else if (positionals.length === 0) {
  for (const [name, { about }] of Object.entries({ ...SEARCHED, ...CHECKPOINT_SCOPES }))
    say(`${name.padEnd(14)}${about}`);
} else {
  const seed = values.random === undefined ? undefined : Number(values.random);
  const results = names.map((name) => {
    if (seed === undefined) return exploreOne(name, seconds);
    return isScope(name) ? playRandomly(name, seconds, seed) : fail("--random is for scopes of one cluster");
  });
  for (const name of positionals.filter(isCheckpointScope)) results.push(await exploreStore(name, seconds));
  process.exitCode = results.every(Boolean) ? 0 : 1;
}
