/**
 * Guards the switch between the registrar's two Consul modes:
 *
 * - With `--from-consul`, the registrar mirrors the services of a real Consul agent.
 * - With `--consul`, the registrar serves Consul's API itself, and saves the services that clients register.
 *
 * The new mode does not know the old mode's services, and deletes their rows. A switch is therefore allowed only while
 * those services get no traffic.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { shellWord } from "@patina/health";
import { Registrations } from "../consul/registrations.ts";
import { OwnRows } from "../own-rows.ts";
import { forgetState, StateFile, type StateLocation } from "../state-file.ts";

/**
 * Records this run's mode, and deletes the other mode's saved state. `follows` is true for `--from-consul`, and false
 * for `--consul`. Throws `not-drained` if a switch would remove services that get traffic.
 */
export async function switchConsulMode(client: PatinaClient, place: StateLocation, follows: boolean): Promise<void> {
  // This file exists if the last run used `--from-consul`.
  const marker = new StateFile<true>(place, "follows");
  const wasMirroring = marker.read() === true;
  if (follows) {
    // Saved services show that an earlier run used `--consul`.
    const hasSavedServices = new Registrations(place).listing().services.length > 0;
    if (hasSavedServices) await assertNoTraffic(client, place.worker, "--consul", "--from-consul");
    forgetRegistrations(place);
    // `write` leaves the disk alone if the marker is already set, so a restart works even on a full disk.
    marker.write(true);
  } else if (wasMirroring) {
    await assertNoTraffic(client, place.worker, "--from-consul", "--consul");
    forgetRegistrations(place);
    forgetState(place, ["follows"]);
  }
}

/** Throws if the worker takes traffic (it is not drained, for example) and has a started Consul service. */
async function assertNoTraffic(client: PatinaClient, worker: string, oldFlag: string, newFlag: string): Promise<void> {
  const { rows } = await new OwnRows(client, worker, "consul").read();
  const { out: whyOutOfTraffic } = await client.call(API.getWorker, { path: { name: worker } });
  const getsTraffic = whyOutOfTraffic === null && [...rows.values()].some(({ state }) => state === "started");
  if (!getsTraffic) return;
  throw new AppError("not-drained", `${worker} has services from ${oldFlag}, which ${newFlag} would delete`, {
    hint: `Run \`patina workers drain ${shellWord(worker)} --wait\` first, and let the services register again afterwards.`,
  });
}

/**
 * Deletes the state files of `--consul`. `registered` holds the services. `additions` holds checks and maintenance
 * modes, which can exist even if there are no services.
 */
function forgetRegistrations(place: StateLocation): void {
  forgetState(place, ["registered", "additions"]);
}
