/**
 * The thorough form of `patina checkpoint verify`. It reads every byte of a checkpoint, and then runs a test restore,
 * because intact files can still have missing or wrong rows. A failed restore is reported like a damaged object.
 */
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
 * Verifies the checkpoint `which`, such as an id or `latest`. `restore` runs the test restore, and is given the chain:
 * the full checkpoint and the deltas that lead up to `which`. The report's `findings` are empty if all is well.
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
