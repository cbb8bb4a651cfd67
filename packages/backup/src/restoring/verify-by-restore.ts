/** The thorough form of `patina checkpoint verify`. It reports a failed test restore like a damaged object. */
import {
  type Manifest,
  type ObjectStore,
  damagedCheckpoint,
  type Finding,
  isDamage,
  verifyCheckpoint,
  type VerifyReport,
} from "@patina/checkpoint";

/**
 * Reads every byte of a checkpoint, and then lets `restore` try it, since intact bytes can still lack or contradict
 * rows.
 */
export async function verifyByRestore(
  objects: ObjectStore,
  cluster: string,
  which: string,
  restore: (chain: readonly Manifest[]) => Promise<unknown>,
): Promise<VerifyReport> {
  const report = await verifyCheckpoint(objects, cluster, which, { data: true });
  const { chain, findings } = report;
  if (chain === undefined || findings.length > 0) return report;
  try {
    await restore(chain);
    return report;
  } catch (thrown) {
    return { ...report, findings: [restoreFinding(thrown, chain)] };
  }
}

/** The finding of a failed test restore. Rethrows errors that are not about damage. */
function restoreFinding(thrown: unknown, chain: readonly Manifest[]): Finding {
  if (!isDamage(thrown)) throw thrown;
  const object = damagedCheckpoint(thrown) ?? chain.at(-1)?.id ?? "";
  return { object, problem: "damaged", expected: "a checkpoint that can be restored", got: thrown.message };
}
