/**
 * A process that writes through a store on a file system that is made to fail. After the first failure it tries a local
 * write and a remote change again. It reports the outcome of each call as a line of JSON.
 *
 * Arguments: the database's path, the path of the store that sends changes, a seed, and the share of changes. A line on
 * stdin ends it.
 */
import { writeSync } from "node:fs";
import { asAppError, Rng } from "@patina/base";
import { CRASH_WALL_MS, groupWrite, heldText, openCrashStore } from "./crash-workload.ts";

/** Changes of the other store, applied now and then until they run out. */
const ARRIVALS = 500;

const say = (line: object): void => void writeSync(1, `${JSON.stringify(line)}\n`);

/** The code and message of the error that `work` throws; undefined if it succeeds. */
function failureOf(work: () => unknown): { code: string; message: string } | undefined {
  try {
    work();
    return undefined;
  } catch (thrown) {
    const { code, message } = asAppError(thrown);
    return { code, message };
  }
}

const [path = "", otherPath = "", seed = "", share = ""] = process.argv.slice(2);
const draws = new Rng(Number(seed));
const database = openCrashStore(path, 1);
const other = openCrashStore(otherPath, 2);
/** Written beforehand, since a fault may hit the whole process. */
const arrivals = Array.from({ length: ARRIVALS }, (_, i) => {
  const name = `${seed}-other-${i}`;
  const [outcome] = other.commit([groupWrite(name, draws)], CRASH_WALL_MS);
  return { name, change: outcome?.ok === true ? outcome.change : undefined };
});
say({ kind: "open" });

function step(number: number): void {
  const arrival = draws.chance(Number(share)) ? arrivals.pop() : undefined;
  const name = arrival?.name ?? `${seed}-${number}`;
  const before = { held: heldText(database), digest: database.digest() };
  const failure = failureOf(() => {
    if (arrival?.change !== undefined) database.apply([arrival.change]);
    else database.commit([groupWrite(name, draws)], CRASH_WALL_MS);
  });
  if (failure === undefined) {
    say({ kind: "done", name });
    setImmediate(step, number + 1);
    return;
  }
  const again = failureOf(() => database.commit([groupWrite(`${name}-again`, draws)], CRASH_WALL_MS));
  const remote = failureOf(() => database.apply([], [], new Map([["0a".repeat(24), 5]])));
  const after = { held: heldText(database), digest: database.digest() };
  say({ kind: "failed", failure, again, remote, isUnchanged: JSON.stringify(before) === JSON.stringify(after) });
}

process.stdin.once("data", () => process.exit(0));
step(0);
