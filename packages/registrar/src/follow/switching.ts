/**
 * Guards the switch between the registrar's two Consul modes: `--from-consul`, which mirrors a real Consul agent, and
 * `--consul`, which replaces it. Both modes write the same rows, but neither knows the other's services, so a switch
 * deletes all of those rows. It is therefore allowed only while the worker's services get no traffic.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { shellWord } from "@patina/health";
import { Registrations } from "../consul/registrations.js";
import { OwnRows } from "../own-rows.js";
import { forgetState, StateFile, type StateLocation } from "../state-file.js";

/**
 * Records the mode, where `follows` means `--from-consul`, and deletes the other mode's saved state. Throws
 * `not-drained` if a switch would remove services that get traffic.
 */
export async function chooseConsulSource(client: PatinaClient, place: StateLocation, follows: boolean): Promise<void> {
  // This file exists if the last run used `--from-consul`.
  const marker = new StateFile<true>(place, "follows");
  const wasMirroring = marker.read() === true;
  if (follows) {
    const hasOwnServices = new Registrations(place).listing().services.length > 0;
    if (hasOwnServices) await assertNoTraffic(client, place.worker, "--consul", "--from-consul");
    forgetRegistrations(place);
    marker.write(true); // `write` skips an unchanged value, so the registrar can restart on a full disk.
  } else if (wasMirroring) {
    await assertNoTraffic(client, place.worker, "--from-consul", "--consul");
    forgetRegistrations(place);
    forgetState(place, ["follows"]);
  }
}

async function assertNoTraffic(client: PatinaClient, worker: string, oldFlag: string, newFlag: string): Promise<void> {
  const { rows } = await new OwnRows(client, worker, "consul").read();
  const { out: whyOutOfTraffic } = await client.call(API.getWorker, { path: { name: worker } });
  const getsTraffic = whyOutOfTraffic === null && [...rows.values()].some(({ state }) => state === "started");
  if (!getsTraffic) return;
  throw new AppError("not-drained", `${worker} has services from ${oldFlag}, which ${newFlag} would delete`, {
    hint: `Run \`patina workers drain ${shellWord(worker)} --wait\` first, and let the services register again afterwards.`,
  });
}

/** Deletes the saved services, and the checks and maintenance modes (`additions`), which can exist without services. */
function forgetRegistrations(place: StateLocation): void {
  forgetState(place, ["registered", "additions"]);
}
