/**
 * Reads the key that protects a fleet's checkpoints (backups), and completes or reports an interrupted setup of that
 * key. Hosts must never write unprotected checkpoints by accident. The setup takes three steps in the operator's fleet
 * directory:
 *
 * 1. The key is "prepared" in a file of its own.
 * 2. The key is "adopted" as the current key.
 * 3. The plan (`fleet.json`) records the store's URL in `sealed_store`, to show that the store has a key.
 */
import { join } from "node:path";
import { AppError } from "@patina/base";
import { type KeyRing, openObjectStore } from "@patina/checkpoint";
import { isSameStore } from "@patina/operator";
import type { FleetPlan } from "./fleet-plan.ts";
import type { StoreKeys } from "./store-keys.ts";

interface FleetFiles {
  readonly dir: string;
  readonly keys: StoreKeys;
  read(): FleetPlan;
  /** Saves the plan, and sets its `sealed_store` if there is a key (step 3). */
  write(plan: FleetPlan): void;
  /** Performs steps 2 and 3. */
  adoptKey(store: string): void;
}

/** Performs any missing steps, and returns the store's key if it has one. Throws `sealing-mismatch`. */
export function repairAndReadStoreKey(fleet: FleetFiles): KeyRing | undefined {
  const plan = fleet.read();
  const { checkpoints: configuredUrl, machines: hosts, retired_machines: retiredHosts = [] } = plan;
  if (configuredUrl === undefined) return undefined;
  const { url: normalisedUrl } = openObjectStore(configuredUrl);
  const currentKey = fleet.keys.readCurrent();
  const preparedKey = fleet.keys.readPreparedFor(normalisedUrl);

  if (preparedKey !== undefined && !isAdopted(preparedKey, currentKey)) {
    // The setup stopped after step 1. If the fleet has ever had hosts, they may have written to the store without the
    // key, so the setup must not continue automatically.
    const hasHadHosts = hosts.length + retiredHosts.length > 0;
    if (hasHadHosts) throw unadoptedKey(fleet, configuredUrl, fleet.keys.pathFor(normalisedUrl));
    fleet.adoptKey(normalisedUrl);
    return preparedKey;
  }

  const planRecordsKey = isSameStore(plan.sealed_store, configuredUrl);
  const hasKey = currentKey !== undefined;
  if (planRecordsKey && !hasKey) throw lostKey(fleet, normalisedUrl);
  // Step 3 is missing, for example after a command of version 0.4.0. `write` adds `sealed_store` to the plan it saves.
  if (hasKey && !planRecordsKey) fleet.write(fleet.read());
  return currentKey;
}

/**
 * Whether the prepared key has been adopted. The current key may have been rotated since, so this compares only
 * `names`, a secret string that stays the same through every rotation.
 */
function isAdopted(preparedKey: KeyRing, currentKey: KeyRing | undefined): boolean {
  return preparedKey.names === currentKey?.names;
}

/**
 * The error for a key that was prepared but never made current. The directory does not show whether hosts have written
 * unprotected checkpoints since, so the operator has to decide how to continue.
 */
function unadoptedKey({ dir }: FleetFiles, url: string, path: string): AppError {
  const moveTo = (store: string): string => `patina fleet move-store --dir ${dir} ${store}`;
  return new AppError(
    "sealing-mismatch",
    `an interrupted command made the key ${path} for ${url}, but no host has received it`,
    {
      hint: `If that was a move, finish it: \`${moveTo(`'${url}'`)}\`. If it was \`fleet init\`, the hosts write plain checkpoints: encrypt them with \`${moveTo("NEW-URL")} --encrypt\`, or delete that key file to leave them plain.`,
    },
  );
}

function lostKey({ dir, keys }: FleetFiles, store: string): AppError {
  return new AppError("sealing-mismatch", `${keys.path} is missing, and it is the key of ${store}`, {
    hint: `Find it in your backup, or as a host's checkpoint-*.json, and run \`patina fleet init --checkpoint-key FILE\`. To go on without a key, delete the line "sealed_store" in ${join(dir, "fleet.json")}.`,
  });
}
