/**
 * Prunes a cluster's old checkpoints, for an agent's daily maintenance and for `patina checkpoint prune`.
 *
 * An object that looks unused may be needed by a checkpoint that is still uploading, so deletion takes two runs. The
 * first run "marks" whatever the retention policy no longer keeps, by putting it on a trash list. At least a day later,
 * another run "sweeps" (deletes) the listed objects that are still unused. Every run does both: it sweeps, then marks.
 */
import { AppError } from "@patina/base";
import type { ObjectStore } from "../object-store.ts";
import { safetyObjections } from "../retention/safety-checks.ts";
import { limitDeletedBases } from "../retention/deletion-limit.ts";
import { RETENTION_POLICIES, type RetentionName } from "../retention/policy.ts";
import { decideRetention, type Retention } from "../retention/retention.ts";
import { mark } from "./mark.ts";
import { readInventory } from "./inventory.ts";
import { sweep, type Swept } from "./sweep.ts";

export interface PruneOptions {
  readonly objects: ObjectStore;
  readonly cluster: string;
  readonly policy: RetentionName;
  /**
   * The ids of the checkpoints that members have announced in their database. They reveal whether checkpoints are
   * missing from the store's listing.
   */
  readonly noted: readonly string[];
  /** Letters and digits that distinguish simultaneous runs. They become part of the trash list's name. */
  readonly by: string;
  /** Only reports what would be deleted. */
  readonly isDryRun: boolean;
  /** Prunes even if a safety check fails, and lifts the limit on how many full checkpoints (bases) a run deletes. */
  readonly force: boolean;
}

/** `keep` and `go` list the checkpoints that are kept, and those that are to be deleted. */
export interface PruneReport extends Pick<Retention, "asOfMs" | "keep" | "go"> {
  readonly cluster: string;
  /** The reasons why pruning looks unsafe, such as an announced checkpoint that the store lacks. */
  readonly objections: readonly string[];
  readonly isDryRun: boolean;
  readonly marked: { readonly manifests: number; readonly objects: number };
  readonly swept: Swept;
}

const NOTHING = { manifests: 0, objects: 0, bytes: 0 };

/**
 * A dry run or a forced run only reports failed safety checks, and any other run throws `retention-refused`. An
 * unreadable manifest throws `checkpoint-damaged`. After either error, nothing has been deleted.
 */
export async function prune(run: PruneOptions): Promise<PruneReport> {
  const { objects, cluster, noted, by, isDryRun, force } = run;
  const policy = RETENTION_POLICIES[run.policy];
  const inventory = await readInventory(objects, cluster);
  const alreadyMarked = new Set(inventory.trashLists.flatMap(({ manifests }) => [...manifests]));
  const retentionByPolicy = decideRetention(inventory, policy);
  const retention = force ? retentionByPolicy : limitDeletedBases(retentionByPolicy, inventory.stored, alreadyMarked);
  const objections = safetyObjections(retention, policy, { stored: inventory.stored, noted });
  const report = { cluster, ...retention, objections, isDryRun };
  if (isDryRun) return { ...report, marked: NOTHING, swept: NOTHING };
  if (objections.length > 0 && !force) throw refused(objects, cluster, objections);
  const swept = await sweep(objects, cluster, { inventory, retention });
  const marked = await mark(objects, cluster, { inventory, retention, by });
  return { ...report, swept, marked: { manifests: marked.manifests.length, objects: marked.objects.length } };
}

function refused(objects: ObjectStore, cluster: string, objections: readonly string[]): AppError {
  return new AppError(
    "retention-refused",
    `no checkpoint of ${cluster} in ${objects.url} was deleted: ${objections.join("; ")}`,
    {
      hint: "Look at `patina checkpoint prune --dry-run` and `verify --quick`. `--force` prunes anyway.",
      details: { objections },
    },
  );
}
