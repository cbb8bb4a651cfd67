/**
 * Tells whether a branch has changed no row since it parted from this agent. A host that is cut off writes a note for each of its
 * checkpoints, so it has further versions even if nobody writes there. Its loss needs no restore.
 */
import { Ranges } from "@patina/base";
import { includes, type Manifest, type ObjectStore, readNewestManifests } from "@patina/checkpoint";

type Held = Pick<Manifest, "holdings">;

/** Each goes back 64 checkpoints: ten minutes of a busy region, or an hour. A branch that began earlier counts as changed. */
const STEPS_MAX = 36;

/**
 * Looks back from the tip for a checkpoint with the same rows and with the versions that both sides share. Equal rows alone prove
 * nothing: the branch may have deleted a row that was created after that checkpoint. `idle` are the ids of tips that have passed before.
 */
export async function isIdleBranch(
  objects: ObjectStore,
  tip: Manifest,
  own: Held,
  idle: ReadonlySet<string>,
): Promise<boolean> {
  const [cluster, shared] = [{ name: tip.cluster, generation: tip.generation }, sharedBy(tip, own)];
  const seen = new Set([tip.id]);
  let untilMs = tip.takenAtMs;
  for (let step = 0; step < STEPS_MAX; step++) {
    const read = await readNewestManifests(objects, { cluster, sinceMs: 0, nowMs: untilMs, known: seen });
    const earlier = read.filter(({ id }) => !seen.has(id));
    if (earlier.length === 0) return false;
    for (const manifest of earlier) {
      seen.add(manifest.id);
      untilMs = Math.min(untilMs, manifest.takenAtMs);
      if (!includes(tip, manifest)) continue; // It is of another branch.
      if (manifest.digest !== tip.digest) return false;
      if (idle.has(manifest.id) || includes(own, manifest)) return includes(manifest, shared);
    }
  }
  return false;
}

function sharedBy(one: Held, other: Held): Held {
  const shared = Object.entries(one.holdings).map(([origin, text]) => {
    const versions = Ranges.parse(text);
    return [
      origin,
      versions.subtract(versions.subtract(Ranges.parse(other.holdings[origin] ?? ""))).toString(),
    ] as const;
  });
  return { holdings: Object.fromEntries(shared) };
}
