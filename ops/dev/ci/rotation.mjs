/** Which long proofs one run of CI takes, and where it stops. */
import { createHash } from "node:crypto";

/** All long proofs take over three hours, and CI has a quarter of an hour to spare. */
export const TURNS = 14;
const DAY_SECONDS = 86_400;

/**
 * Counts from 1. All commits of one day in UTC have the same turn, so a contributor knows it before committing, and the commit that
 * mends a failure meets the same proofs again.
 */
export function turnAt(unixSeconds) {
  return (Math.floor(unixSeconds / DAY_SECONDS) % TURNS) + 1;
}

/** A proof's name alone decides, so a new proof moves no other one to another turn. */
export function turnOf(name) {
  return (createHash("sha256").update(name).digest().readUInt32BE() % TURNS) + 1;
}

/** Each turn plays a part of the table of single faults, and all turns together play every case. */
export function singleFaultsOf(turn) {
  const args = ["single-faults", "--part", `${turn}/${TURNS}`];
  return { name: args.join(" "), command: [process.execPath, "ops/scenarios/dist/main.js", ...args] };
}

/** Runs one proof after the other, also after a failure. `run` gets the seconds that are left, and says which list the proof belongs to. */
export function runWithin(proofs, secondsLeft, run) {
  const outcome = { passed: [], failed: [], unreached: [] };
  for (const proof of proofs) {
    const seconds = secondsLeft();
    outcome[seconds > 0 ? run(proof, seconds) : "unreached"].push(proof);
  }
  return outcome;
}
