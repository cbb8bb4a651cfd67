/**
 * `patina fleet init` can be run again on an existing fleet. This check keeps it from changing the checkpoint key of a
 * store that hosts already use, which would lock them out of that store.
 */
import { AppError } from "@patina/base";
import type { KeyRing } from "@patina/checkpoint";
import { isSameStore } from "@patina/operator";
import type { FleetPlan } from "@patina/provisioning";
import { isSameKey, type KeyRequest } from "./fleet-key-request.js";

interface KeyChange {
  readonly url: string;
  /** The key in the fleet's directory. */
  readonly currentKey: KeyRing | undefined;
  readonly newKey: KeyRing;
  readonly request: KeyRequest;
}

export function assertHostsKeepAccess(fleet: FleetPlan, { url, currentKey, newKey, request }: KeyChange): void {
  const isStoreInUse = fleet.machines.length > 0 && isSameStore(fleet.checkpoints, url);
  if (!isStoreInUse) return;
  if (isSameKey(currentKey, newKey)) return;
  // If the directory has no key, an existing key file is accepted, because hosts may have it in their local settings.
  if (currentKey === undefined && request.kind === "file") return;

  const which = currentKey === undefined ? "no" : "another";
  throw new AppError("sealing-mismatch", `the fleet's hosts use ${url} with ${which} key`, {
    hint: "`patina fleet move-store NEW-URL --encrypt` gives a running fleet a new key.",
  });
}
