/** Planted bugs in checkpoints. */
const CHECKPOINT = "packages/checkpoint/src";
const STORE = "packages/database/src";
const RETENTION = `${CHECKPOINT}/retention/retention.test.ts`;
const COLLECTION = `${CHECKPOINT}/gc/gc.sized.slow.test.ts`;
const SCHEDULE = `${CHECKPOINT}/schedule/schedule.test.ts`;
const RESTORE = `${CHECKPOINT}/restoring/restore.sized.slow.test.ts`;
const SEALING = `${CHECKPOINT}/sealing/sealing.test.ts`;
const TAKING = `${CHECKPOINT}/checkpoint.test.ts`;
const HISTORIES = "ops/sim/src/explore/checkpoints/checkpoints.sized.cpu.slow.test.ts";
const STARTING = "packages/backup/src/restoring/prepare-data-dir.slow.test.ts";
const DIRECTORY = `${CHECKPOINT}/file/shared-directory.slow.test.ts`;
const FENCE = `${STORE}/log/generation-fence.test.ts`;
const DELTA = `${STORE}/proof/delta.sized.cpu.slow.test.ts`;

export const PLANTED_CHECKPOINTS = [
  {
    name: "policy: a store's policy covers the stores within it",
    file: `${CHECKPOINT}/s3/access-policy.ts`,
    from: 'ALL_OBJECTS = ["v1/*",',
    to: 'ALL_OBJECTS = ["*",',
    test: `${CHECKPOINT}/s3/access-policy.test.ts`,
  },
  {
    name: "restore: the plan does not warn of unreachable agents",
    file: "packages/restore/src/procedures/commit-restore.ts",
    from: "mayBeRunning = running.length === 0",
    to: "mayBeRunning = running.length > 0",
    test: "packages/restore/src/with-backup/unreachable-agents.test.ts",
  },
  {
    name: "directory: the setgid bit alone shares a store",
    file: `${CHECKPOINT}/file/access.ts`,
    from: "const SHARING = 0o2070;",
    to: "const SHARING = 0o2000;",
    test: DIRECTORY,
  },
  {
    name: "directory: root follows another user's symbolic link",
    file: `${CHECKPOINT}/file/open-as-root.ts`,
    from: "open(path, OPEN_FOLDER | constants.O_NOFOLLOW)",
    to: "open(path, OPEN_FOLDER)",
    test: DIRECTORY,
  },
  {
    name: "a delta starts from a later state",
    file: "packages/database/src/files/delta-obstacles.ts",
    from: 'if (!versionsOnlyInCheckpoint.isEmpty) return "behind";',
    to: "if (!versionsOnlyInCheckpoint.isEmpty) return undefined;",
    test: DELTA,
  },
  {
    name: "the fence accepts later versions of a closed origin",
    file: `${STORE}/log/generation-fence.ts`,
    from: "return version > head ?",
    to: "return version > head * 1000 ?",
    test: FENCE,
  },
  {
    name: "a schema that violates the rows stops the store",
    file: `${STORE}/migration/adoption.ts`,
    from: "if (otherwise === undefined || isFatal(thrown)) throw thrown;",
    to: "if (otherwise === undefined || thrown !== undefined) throw thrown;",
    test: `${STORE}/migration/adoption.test.ts`,
  },
  {
    name: "a claim never expires",
    file: `${CHECKPOINT}/schedule/claim.ts`,
    from: "if (nowMs - existingClaim.modifiedAtMs <= ttlMs && !isFutureDated(existingClaim.modifiedAtMs, nowMs)) return false;",
    to: "if (existingClaim.bytes > 0) return false;",
    test: SCHEDULE,
  },
  {
    name: "retention counts unverified bases",
    file: `${CHECKPOINT}/retention/retention.ts`,
    from: "const verified = bases.filter(({ id }) => verifiedIds.has(id));",
    to: "const verified = bases.filter(({ id }) => verifiedIds.has(id) || id !== '');",
    test: RETENTION,
  },
  {
    name: "retention deletes the parent of a kept delta",
    file: `${CHECKPOINT}/retention/retention.ts`,
    from: 'reasonsToKeep.set(parent, "a kept checkpoint builds on it");',
    to: "if (id === '') break;",
    test: RETENTION,
  },
  {
    name: "a missing checkpoint is no objection",
    file: `${CHECKPOINT}/retention/safety-checks.ts`,
    from: ".filter((id) => !present.has(id) && shouldExist(id, asOfMs, policy))",
    to: ".filter((id) => present.has(id) && !shouldExist(id, asOfMs, policy))",
    test: RETENTION,
  },
  {
    name: "an upload reuses objects that are being deleted",
    file: `${CHECKPOINT}/taking/upload.ts`,
    from: "Math.floor(beganMs / GRACE_MS) * COPIES_A_DAY",
    to: "Math.floor(beganMs / GRACE_MS) * 0",
    test: COLLECTION,
  },
  {
    name: "a restore ignores intact copies of a damaged chunk",
    file: `${CHECKPOINT}/taking/chunk-object.ts`,
    from: "if (plain !== undefined) return { plain, finding: contentOrFinding };",
    to: "if (plain === undefined) return { finding: contentOrFinding };",
    test: TAKING,
  },
  {
    name: "the rows of a node that missed a rollback are not saved",
    file: "packages/backup/src/restoring/restore-generation.ts",
    from: "restoreGeneration(replacing, objects, current, restorePoint)",
    to: "restoreGeneration(replacing, objects, current, undefined)",
    test: STARTING,
  },
  {
    name: "a delta after a divergence builds on the checkpoints before it",
    file: "packages/backup/src/taking/divergence.ts",
    from: "return baseTakenAtMs > this.#needsBaseAfterMs;",
    to: "return baseTakenAtMs > 0 || this.#needsBaseAfterMs > 0;",
    test: "packages/backup/src/taking/divergence.test.ts",
  },
  {
    name: "a checkpoint that builds on a damaged one is tried",
    file: `${CHECKPOINT}/manifest/known-damage.ts`,
    from: " && !(await this.#buildsOnDamage(id))",
    to: "",
    test: `${CHECKPOINT}/manifest/chain-search.test.ts`,
  },
  {
    name: "an agent starts from the intact part of a damaged checkpoint",
    file: "packages/backup/src/restoring/restore-generation.ts",
    from: "await requireNoLossOrRunningSeed(restore, chains);",
    to: "",
    test: "packages/restore/src/with-backup/no-loss.slow.test.ts",
  },
  {
    name: "the copies of the records are never renewed",
    file: `${CHECKPOINT}/manifest/keep-records.ts`,
    from: "(isOld || isChanged)",
    to: "((isOld && spare.copies.length === 0) || isChanged)",
    test: `${CHECKPOINT}/manifest/keep-records.test.ts`,
  },
  {
    name: "a sweep deletes marked chunks that are needed again",
    file: `${CHECKPOINT}/gc/sweep.ts`,
    from: ".filter(({ key }) => !needed.has(key));",
    to: ".filter(({ key }) => key !== '' || !needed.has(key));",
    test: COLLECTION,
  },
  {
    name: "a sweep continues after a long suspension",
    file: `${CHECKPOINT}/gc/sweep.ts`,
    from: "(await objects.now()) - beganMs > SWEEP_MS_MAX",
    to: "(await objects.now()) - beganMs > SWEEP_MS_MAX * 1000",
    test: COLLECTION,
  },
  {
    name: "pruning does not protect a manual base",
    file: `${CHECKPOINT}/gc/inventory.ts`,
    from: "isManual: manifest?.manual === true",
    to: "isManual: false",
    test: `${CHECKPOINT}/gc/prune.test.ts`,
  },
  {
    name: "pruning deletes the parent of a locked delta",
    file: `${CHECKPOINT}/gc/sweep.ts`,
    from: "if (neededByLocked.has(id)) continue;",
    to: "",
    test: `${CHECKPOINT}/gc/prune.test.ts`,
  },
  {
    name: "retention ignores pins",
    file: `${CHECKPOINT}/retention/retention.ts`,
    from: "for (const [id, why] of facts.pinned) keep(id, why);",
    to: "",
    test: COLLECTION,
  },
  {
    name: "the tag of encrypted bytes is not checked",
    file: `${CHECKPOINT}/sealing/seals.ts`,
    from: "return false; // The caller reports the object",
    to: "return true; // The caller reports the object",
    test: SEALING,
  },
  {
    name: "an encrypted store names content by its hash",
    file: `${CHECKPOINT}/sealing/sealed-object-store.ts`,
    from: 'if (mode === "signed") return this.#inner.contentName(sha256);',
    to: "if (mode !== undefined) return this.#inner.contentName(sha256);",
    test: SEALING,
  },
  {
    name: "a restore continues with an image that was already altered",
    file: `${CHECKPOINT}/restoring/restore.ts`,
    from: 'await writeFile(join(building, ALTERED), "");',
    to: "",
    test: RESTORE,
  },
  {
    name: "the hash of a manifest is not checked",
    file: `${CHECKPOINT}/manifest/manifest.ts`,
    from: "if (computed !== id) throw",
    to: "if (computed === '') throw",
    test: TAKING,
  },
  {
    name: "a restore takes only one branch",
    file: "packages/backup/src/restoring/restore-chains.ts",
    from: "branches.slice(1)",
    to: "branches.slice(1, 1)",
    test: HISTORIES,
  },
  {
    name: "a merge of branches brings forgotten deletions back",
    file: "packages/database/src/copy-changes.ts",
    from: "if (hasMissedDeletions) applyPurgedDeletions(target, source, purgeRecord);",
    to: "",
    test: HISTORIES,
  },
  {
    name: "a cluster with its own store gets the shared credentials",
    file: "packages/provisioning/src/hosts/own-stores.ts",
    from: "!CREDENTIAL_VARIABLE.test(name)",
    to: 'name !== ""',
    test: "packages/provisioning/src/hosts/own-stores.test.ts",
  },
  {
    name: "a host keeps the key of the store that its cluster has left",
    file: "packages/provisioning/src/hosts/fleet-dir.ts",
    from: "...this.keys.namesOnHosts(), ",
    to: "",
    test: "packages/provisioning/src/hosts/own-stores.test.ts",
  },
  {
    name: "a cluster overlooks its own move marker",
    file: "packages/checkpoint/src/moving/move-checking-object-store.ts",
    from: "this.#cluster, listed",
    to: "undefined, listed",
    test: "packages/checkpoint/src/moving/moving.test.ts",
  },
  {
    name: "a cluster's move copies the other clusters",
    file: "packages/checkpoint/src/moving/store-copy.ts",
    from: "clusterPrefix(only)",
    to: '"v1/"',
    test: "packages/checkpoint/src/moving/moving.test.ts",
  },
  {
    name: "a cluster that is down follows another cluster's move",
    file: "packages/restore/src/procedures/fleet-store.ts",
    from: "if (isForOtherCluster) return false;",
    to: "",
    test: "packages/restore/src/procedures/fleet-store.test.ts",
  },
  {
    name: "a rollback takes tokens back",
    file: "packages/restore/src/procedures/opening.ts",
    from: "current.length === 0 && !isFromOtherFleet",
    to: "!isFromOtherFleet",
    test: HISTORIES,
  },
];
